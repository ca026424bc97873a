using System.Text;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using KvStore.Tests.Simulation.Runs;
using Shouldly;

namespace KvStore.Tests.Simulation.KeyHistories;

/// <summary>Writes, reads and purges key histories under random faults, while an operator changes the policies.</summary>
internal sealed class HistoryRun : IDisposable
{
    private const int DurationMs = 20_000;
    private const long NsPerMs = 1_000_000;
    private const string Prefix = CoordinationHistory.Prefix;

    /// <summary>The comparison reads the nodes' disks, so it must not meet faults that strike the next I/O call.</summary>
    private static readonly FaultKind[] s_leftOut =
    [
        FaultKind.PowerCutInCall, FaultKind.PowerCutInStart, FaultKind.ReadError, FaultKind.DeadDisk, FaultKind.BitRot,
        FaultKind.LogRot, FaultKind.ManifestRot,
    ];

    private readonly Scenario _scenario;
    private readonly SimCluster _cluster;
    private readonly Prng _random;
    private readonly SentLog _log;
    private readonly SimLink _operator;
    private readonly List<KeyHistory> _read = [];
    private readonly Action<string, long> _count;
    private bool _isOver;

    private HistoryRun(ulong seed, Action<string, long> count)
    {
        (_scenario, _random, _count) = (Scenario.Draw(seed, DurationMs), new Prng(seed ^ 0x415), count);
        _cluster = new SimCluster(seed, _random.Chance(1, 3) ? _scenario.Options with { HistoryBytes = 8_000 } : _scenario.Options);
        _cluster.Network.JitterNs = _scenario.JitterNs;
        _log = new SentLog(_cluster.World);
        _operator = new SimLink(_cluster, _random.Fork());
    }

    /// <param name="count">Gets how often something has happened.</param>
    public static void Check(ulong seed, Action<string, long> count)
    {
        using var run = new HistoryRun(seed, count);
        run.Run();
    }

    public void Dispose() => _cluster.Dispose();

    private void Run()
    {
        var nemesis = new Nemesis(_cluster, _scenario.Hosts);
        _cluster.Network.Sent = (from, type, body) => nemesis.OnSent(from, type, body);
        _cluster.Network.Sent += _log.OnSent;
        _cluster.Bootstrap(_scenario.Nodes, partitions: 16);

        // The long isolation leads to detached writes, and so to merges.
        var isolation = new Fault(_random.Next(DurationMs / 2), 6_000, FaultKind.Isolate, Node: 1 + _random.Next(3));
        nemesis.Plan(_scenario.Faults.Where(fault => !s_leftOut.Contains(fault.Kind)).Concat(_random.Chance(1, 2) ? [isolation] : []));
        foreach (var name in (string[])["ann", "bob"])
        {
            var link = new SimLink(_cluster, _random.Fork()) { Author = new Author(AuthorKind.Token, name, "h"), LostPercent = 3 };
            Write(new SimWriter(link, new CoordinationHistory(), name));
        }

        _operator.After(_random.Next(2_000), () => Change(new ChangeRequest.EnableHistory(SimWriter.Utf8(Prefix))));
        Operate();
        _cluster.World.RunFor(DurationMs * NsPerMs);
        _isOver = true;
        nemesis.HealAll();
        _cluster.World.RunFor(20_000 * NsPerMs);
        _cluster.World.RunUntil(() => nemesis.AreMembersUp && _cluster.EveryPartitionIsLed() && IsQuiet(), 120_000 * NsPerMs).ShouldBeTrue(_cluster.Told);
        Compare();
        foreach (var (kind, times) in nemesis.Counts) _count($"{kind}", times);
    }

    private bool IsQuiet() => _cluster.Running.SelectMany(node => node.Replicas).GroupBy(replica => replica.Id)
        .All(group => group.Count() == 3 && group.Select(replica => replica.Store.Applied.Index).Distinct().Count() == 1);

    private void Compare()
    {
        foreach (var group in _cluster.Running.SelectMany(node => node.Replicas).GroupBy(replica => replica.Id, replica => replica.Store))
        {
            var store = group.First();
            group.Select(StoredHistories.DigestOf).Distinct().Count().ShouldBe(1, $"the replicas of {group.Key} differ");
            StoredHistories.CheckSizes(store);
            var committed = new CommittedChanges(_log, store);
            foreach (var history in _read.Where(history => _cluster.Topology.PartitionOf(history.Key.Span) == group.Key)) committed.Check(history, false);

            using var view = store.PinBoth();
            var page = Read(view, new(HistoryScope.Prefix, default));
            page.Policies.HasRulesOf(_cluster.Running.First().Topology.Histories.For(isManual: false))
                .ShouldBeTrue($"{group.Key} has other policies");
            foreach (var key in committed.KeysSince(0).Select(SimWriter.Utf8).Where(key => page.Policies.Find(key) is not null))
            {
                var history = Read(view, new(HistoryScope.Key, key)).Keys.Single();
                committed.Check(history, isFinal: true);
                if (committed.KeysSince(page.Policies.Find(key)!.CompleteMs).Contains(Encoding.UTF8.GetString(key)))
                    page.Keys.ShouldContain(listed => listed.Key.ToArray().SequenceEqual(key));
                foreach (var change in history.Changes) _count(change.Kind == RecordedChangeKind.Put ? $"puts by {change.By.Kind}" : $"{change.Kind}", 1);
            }

            _count("merges", committed.Merges);
        }

        _count("histories read", _read.Count);
    }

    /// <summary>The comparison goes by log times, so it knows of no clock jump.</summary>
    private static KeyHistoryReply Read(PartitionView view, KeyHistoryRequest request) =>
        new KeyHistoryPage(view, request, ClockJumps.None, long.MaxValue / 2, HistoryPolicies.None).Read();

    private string AnyKey() => $"{Prefix}{(_random.Chance(1, 2) ? "{a}" : "b")}{_random.Next(12)}";

    private void Change(ChangeRequest change) =>
        _operator.Send(_operator.AnyNode(), FrameType.ChangeTopology, change.Encode, 3_000, (_, failure) => _count("policy changes", failure is null ? 1 : 0));

    private void Operate()
    {
        if (_isOver) return;
        _operator.After(_random.Next(200), Operate);
        var (key, prefix) = (SimWriter.Utf8(AnyKey()), SimWriter.Utf8(_random.Chance(1, 3) ? Prefix : _random.Chance(1, 2) ? Prefix + "{a}" : Prefix + "b1"));
        var node = _operator.AnyNode();
        switch (_random.Next(60))
        {
            case 0 or 1:
                Change(new ChangeRequest.EnableHistory(prefix, (ushort)(2 + _random.Next(9)), _random.Chance(1, 2) ? 3_000UL : HistoryPolicy.DefaultForMs));
                break;
            case 2:
                Change(new ChangeRequest.DisableHistory(prefix));
                break;
            case 3 or 4:
                _operator.Send(node, FrameType.PurgeHistory, body => System.Buffers.BuffersExtensions.Write(body, key), 1_000, (_, _) => { });
                break;
            case 5 or 6 when node != 0:
                _cluster[node].Storage.RequestFlush();
                break;
            default:
                var request = new KeyHistoryRequest(HistoryScope.Key, key) { Partition = _cluster.Topology.PartitionOf(key).Value };
                _operator.Send(node, FrameType.KeyHistory, request.Encode, 1_000, (body, _) =>
                    _read.AddRange(body is null ? [] : KeyHistoryReply.Decode(body).Keys));
                break;
        }
    }

    private void Write(SimWriter writer)
    {
        if (_isOver) return;
        writer.Link.After(_random.Next(60), () => Write(writer));
        var (put, lease) = (writer.Put(AnyKey()), _random.NextUInt64() | 1);
        var delete = new WriteOperation(WriteKind.Delete, put.Key);
        WriteOperation[] operations = _random.Next(12) switch
        {
            0 or 1 => [delete],
            2 => [put with { TtlMs = (ulong)_random.Next(1, 3_000) }],
            3 => [WriteOperation.Grant(put.Key, lease, TimeSpan.FromSeconds(2)), put with { Lease = lease }],
            4 => [put with { Condition = WriteCondition.IfAbsent }],
            5 => [put, _random.Chance(1, 2) ? delete : writer.Put(Encoding.UTF8.GetString(put.Key.Span))],
            6 or 7 or 8 => [],
            _ => [put],
        };
        if (operations.Length > 0) writer.Write(operations);
        else writer.Send(writer.Link.AnyNode(), WriteMode.Fast, [put], timeoutMs: 2_000, _ => { });
    }
}
