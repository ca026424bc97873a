using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Runs;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>
/// Saves restore points under random faults, while clients write, delete, expire and lease keys. One client writes a
/// sequence of keys, each after the previous one: no cut may have one without those that were acknowledged before it.
/// </summary>
internal sealed class BackupRun : IDisposable
{
    private const int DurationMs = 20_000;
    private const long NsPerMs = 1_000_000;

    /// <summary>The comparison reads the nodes' disks, so it must not meet faults that strike the next I/O call.</summary>
    private static readonly FaultKind[] s_leftOut =
    [
        FaultKind.PowerCutInCall, FaultKind.PowerCutInStart, FaultKind.ReadError, FaultKind.DeadDisk, FaultKind.BitRot,
        FaultKind.LogRot, FaultKind.ManifestRot,
    ];

    private readonly Scenario _scenario;
    private readonly SimCluster _cluster;
    private readonly Prng _random;
    private readonly SimWriter _writer;
    private readonly SimBackup _backup;
    private readonly List<int> _acknowledged = [];
    private readonly Action<string, long> _count;

    private BackupRun(ulong seed, Action<string, long> count)
    {
        (_scenario, _random, _count) = (Scenario.Draw(seed, DurationMs), new Prng(seed ^ 0xBAC), count);
        _cluster = new SimCluster(seed, _scenario.Options);
        _cluster.Network.JitterNs = _scenario.JitterNs;
        _writer = new SimWriter(new SimLink(_cluster, _random.Fork()), new CoordinationHistory(), "w");
        _backup = new SimBackup(new SimLink(_cluster, _random.Fork()) { LateMs = _random.Chance(1, 2) ? 0 : _random.Next(80) });
    }

    /// <param name="count">Gets how often something has happened.</param>
    public static void Check(ulong seed, Action<string, long> count)
    {
        using var run = new BackupRun(seed, count);
        run.Run();
    }

    public void Dispose()
    {
        _backup.Dispose();
        _cluster.Dispose();
    }

    private void Run()
    {
        var nemesis = new Nemesis(_cluster, _scenario.Hosts);
        _cluster.Network.Sent = (from, type, body) => nemesis.OnSent(from, type, body);
        _cluster.Bootstrap(_scenario.Nodes, partitions: 16);

        // The long isolation leads to detached writes, and so to merges.
        var isolation = new Fault(_random.Next(DurationMs / 2), 6_000, FaultKind.Isolate, Node: 1 + _random.Next(3));
        nemesis.Plan(_scenario.Faults.Where(fault => !s_leftOut.Contains(fault.Kind)).Concat(_random.Chance(1, 2) ? [isolation] : []));
        WriteSequence(1);
        WriteAny();
        for (var endMs = _writer.Link.NowMs + DurationMs; _writer.Link.NowMs < endMs;) Save();
        nemesis.HealAll();
        _backup.Save();
        _count("compactions", _cluster.Running.Sum(node => node.Storage.Counters.Compactions));
        var isFixed = !_scenario.Faults.Any(fault => fault.Kind is FaultKind.ChangeMembers or FaultKind.BeginRejoin);
        if (_scenario.Nodes == 3 && isFixed && _random.Chance(1, 2)) Recover(nemesis);
        _count("full partitions", _backup.Partitions.Full);
        _count("incremental partitions", _backup.Partitions.Incremental);
        foreach (var (kind, times) in nemesis.Counts) _count($"{kind}", times);
    }

    private void Save()
    {
        _cluster.World.RunFor(_random.Next(1_500) * NsPerMs);
        if (_writer.Link.AnyNode() is not 0 and var node) _cluster[node].Storage.RequestFlush();
        _count("saves beside detached writes", _cluster.Running.Any(node => node.Counters.DetachedWrites > 0) ? 1 : 0);
        var (limitMs, before) = (_random.Chance(1, 6) ? 0 : 100 + (400 * _random.Next(3)), _acknowledged.LastOrDefault());
        var isSaved = _backup.TrySave((ushort)limitMs);
        _count(!isSaved ? "failed attempts" : limitMs > 0 ? "cuts" : "saves without a cut", 1);
        if (!isSaved) return;
        var held = _backup.Records.Keys.Where(key => key[0] == 's').Select(key => int.Parse(key[1..], null)).ToHashSet();
        var last = limitMs > 0 ? held.Append(before).Max() : before;
        _acknowledged.Where(number => number <= last && !held.Contains(number)).ShouldBeEmpty($"they precede write {last}");
    }

    /// <summary>The survivor lacks writes that the chain has.</summary>
    private void Recover(Nemesis nemesis)
    {
        _cluster.World.RunUntil(() => nemesis.AreMembersUp && _cluster.EveryPartitionIsLed(), 60_000 * NsPerMs).ShouldBeTrue();
        _cluster.Kill(1);
        _cluster.World.RunFor(3_000 * NsPerMs);
        _backup.Save();
        _cluster.Crash(2);
        _cluster.Crash(3);
        _cluster.ForceRecovery(2, 3);
        _backup.Save();
        _cluster.World.RunFor(1_000 * NsPerMs);
        _backup.Save();
        _count("forced recoveries", 1);
    }

    private void WriteSequence(int number) =>
        _writer.Send(_writer.Link.AnyNode(), WriteMode.Strong, [_writer.Put($"s{number}")], timeoutMs: 1_000, failure =>
        {
            if (failure is null) _acknowledged.Add(number);
            _writer.Link.After(_random.Chance(1, 4) ? _random.Next(200) : 0, () => WriteSequence(number + 1));
        });

    private void WriteAny()
    {
        _writer.Link.After(_random.Next(50), WriteAny);
        var (put, lease) = (_writer.Put($"k{_random.Next(8 * _scenario.Keys)}"), _random.NextUInt64() | 1);
        var ttl = TimeSpan.FromMilliseconds(_random.Next(1, 4_000));
        WriteOperation[] operations = _random.Next(8) switch
        {
            0 or 1 => [new WriteOperation(WriteKind.Delete, put.Key)],
            2 => [put with { TtlMs = (ulong)ttl.TotalMilliseconds }],
            3 => [WriteOperation.Grant(put.Key, lease, TimeSpan.FromSeconds(5) + ttl), put with { Lease = lease }],
            _ => [put],
        };
        var mode = operations.Length == 1 && _random.Chance(1, 2) ? WriteMode.Fast : WriteMode.Strong;
        _writer.Send(_writer.Link.AnyNode(), mode, operations, timeoutMs: 2_000, failure => failure?.Code.ShouldNotBe(KvError.InvalidRequest));
    }
}
