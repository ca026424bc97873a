using System.Globalization;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Chaos.Coordination;
using KvStore.Tests.Chaos.Etcd;
using KvStore.Tests.Chaos.Load;
using KvStore.Tests.Chaos.Network;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Chaos.Runs;

/// <summary>
/// One run inside a sandbox: a cluster of real processes, clients and faults for a while; then everything is healed, the replicas must come to
/// rest and be equal, and the checkers of the simulation judge what was seen.
/// </summary>
internal sealed class ChaosRun : IAsyncDisposable
{
    /// <summary>In this time the others have a fast write, if nothing is wrong.</summary>
    private const long FastWriteSpreadsNs = 2_000_000_000;
    private const int MaxToldOfEach = 3;
    private const ulong MaxStaleAtRestMs = 1_000;
    private static readonly TimeSpan RestWithin = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan FreshWithin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RestingTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Where what is worth reading afterwards is written.</summary>
    private readonly string _directory;
    private readonly ChaosOptions _options;
    private readonly StreamWriter _journalFile;
    private readonly ChaosJournal _journal;
    private readonly MachineStalls _stalls;
    private readonly ChaosCluster _cluster;
    private readonly Prng _random;
    private readonly ChaosHistory _history;
    private readonly ChaosLoad _load;

    private ChaosRun(ChaosOptions options, string directory, TextWriter output)
    {
        _options = options;
        _directory = directory;
        Directory.CreateDirectory(Path.Combine(directory, "logs"));
        _journalFile = new StreamWriter(Path.Combine(directory, "logs", "journal.txt"));
        _journal = new ChaosJournal(output, _journalFile);
        _stalls = new MachineStalls(directory, _journal);
        _random = new Prng(options.Seed);
        var nodes = _random.Chance(2, 3) ? 3 : 5;
        _history = new ChaosHistory(options.Partitions);
        _cluster = new ChaosCluster(options.Nodes == 0 ? nodes : options.Nodes, options.Partitions, directory, _random.Fork(), _journal);
        _load = new ChaosLoad(_cluster, _history, _journal, options.Seed, _random.Fork());
    }

    /// <param name="stop">Ends the run early; what was seen until then is judged.</param>
    public static async Task<ChaosReport> RunAsync(ChaosOptions options, string directory, TextWriter output, CancellationToken stop)
    {
        await using var run = new ChaosRun(options, directory, output);
        return await run.RunAsync(stop);
    }

    public async ValueTask DisposeAsync()
    {
        await _load.DisposeAsync();
        _cluster.Dispose();
        _stalls.Dispose();
        await _journalFile.DisposeAsync();
    }

    private async Task<ChaosReport> RunAsync(CancellationToken stop)
    {
        _cluster.Form();
        _journal.Say($"{_cluster.Nodes.Count} nodes are a cluster");
        var operatorClient = await _load.ConnectAsync(_cluster.Endpoints);
        var availability = new Availability(StrongProbe.Probes, _journal.NowNs);
        await _load.StartAsync(availability);
        KvClient[] coordinating =
        [
            await _load.ConnectAsync(_cluster.Endpoints), await _load.ConnectAsync(_cluster.Endpoints),
            await _load.ConnectAsync(_cluster.Endpoints, coordinatorOnly: true),
        ];
        await using var coordination = new CoordinationLoad(coordinating, _cluster.Partitions, _journal, _random.Fork());
        if (_options.HasScripts) coordination.AddScripts(_directory, _journal);
        await coordination.UseAsync(_cluster.Nodes);
        await using var etcd = new EtcdLoad(_cluster, await _load.ConnectAsync(_cluster.Endpoints), _journal, _random.Fork());
        var membership = new Membership(_cluster, operatorClient, _journal, joined: node => _load.UseAsync(node).GetAwaiter().GetResult());
        var nemesis =
            new ChaosNemesis(_cluster, new ChaosPlan(_options, _cluster.Nodes.Count, _random.Fork()), operatorClient, membership, availability, _journal);
        var untilNs = _options.Sequence is null ? _options.Seconds * 1_000_000_000L : long.MaxValue;
        await Task.Factory.StartNew(
            () => nemesis.Run(untilNs, healed: () => OnHealedAsync(coordination).GetAwaiter().GetResult(), stop),
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await Task.WhenAll(_load.StopAsync(), coordination.StopAsync(), etcd.StopAsync());
        var seconds = _journal.NowNs / 1e9;
        _journal.Say($"all is healed, {_history.Operations} answers to judge");
        var contents = await ContentsAsync(operatorClient);
        await coordination.CheckAsync();
        await etcd.CheckAsync();
        await LastReadsAsync(operatorClient);
        InspectDisks(await operatorClient.Admin.TopologyAsync(RestingTimeout, CancellationToken.None));
        var survivors = Enumerable.Range(1, Wire.MaxNodes).Select(node => (ushort)node).Except(membership.LostDisks);
        var history = _history.With(contents, survivors, nemesis.Absences, dropsDead: seconds * 1_000 > new NodeOptions().GcHorizonIntervalMs);
        var faults = FaultFigures.Of(nemesis.Spans, availability.GapsUntil(nemesis.EndNs));
        return Judge(history, nemesis, faults, seconds, $"{coordination.Summary}\n{etcd.Summary}");
    }

    private async Task<bool> OnHealedAsync(CoordinationLoad coordination)
    {
        var areEqual = await coordination.Watches.CompareAsync();
        await coordination.UseAsync(_cluster.Nodes);
        return areEqual;
    }

    private async Task<IReadOnlyList<ReplicaContent>> ContentsAsync(KvClient client)
    {
        try
        {
            var contents = new FinalContents(client, await client.Admin.TopologyAsync(TimeSpan.FromSeconds(20)));
            if (await contents.RestAsync(RestWithin) is { } trouble)
                _journal.Problem("rest", $"the replicas differ {RestWithin.TotalSeconds} s after all was healed: {trouble}");
            _journal.Say("the replicas are at rest; reading what they hold");
            return await contents.ReadAsync([.. _history.Keys]);
        }
        catch (KvException failure)
        {
            _journal.Problem("rest", $"the replicas cannot be read: {failure.Code} {failure.Message}");
            return [];
        }
    }

    /// <summary>
    /// At rest every key can be read by a quorum, which the checks look at like at any other read, and every replica soon knows that it is not
    /// stale: one that has caught up learns that from the primaries with one of the next heartbeats.
    /// </summary>
    private async Task LastReadsAsync(KvClient client)
    {
        await Parallel.ForEachAsync(_history.Keys, async (key, _) =>
        {
            var invokedNs = _journal.NowNs;
            if (await LastReadAsync(client, key, ReadConsistency.Quorum) is { } read)
                _history.Add(_history.Answered(0, key, ReadConsistency.Quorum, read, invokedNs, _journal.NowNs));
        });
        foreach (var endpoint in _cluster.Endpoints)
        {
            var alone = await _load.ConnectAsync([endpoint], coordinatorOnly: true);
            for (var partition = 0; partition < _cluster.Partitions; partition++)
            {
                var read = await FreshReadAsync(alone, StrongProbe.KeyOf(partition, _cluster.Partitions));
                if (IsStale(read))
                    _journal.Problem("rest",
                        $"{endpoint} answers a local read of partition {partition} with the bound {read!.Value.StalenessMs} ms, "
                        + $"{FreshWithin.TotalSeconds} s after the replicas were at rest");
            }
        }
    }

    private static bool IsStale(ReadResult? read) => read is { StalenessMs: null or > MaxStaleAtRestMs };

    /// <summary>The first local read with a bound that a replica at rest may have; if none comes in time, the last without.</summary>
    private async Task<ReadResult?> FreshReadAsync(KvClient alone, string key)
    {
        ReadResult? read = null;
        try
        {
            await Eventually.HoldsAsync(async () => !IsStale(read = await LastReadAsync(alone, key, ReadConsistency.Nearest)), FreshWithin);
        }
        catch (TimeoutException)
        {
            // The caller reports it.
        }

        return read;
    }

    private async Task<ReadResult?> LastReadAsync(KvClient client, string key, ReadConsistency consistency)
    {
        try
        {
            return await client.GetAsync(System.Text.Encoding.UTF8.GetBytes(key), new ReadOptions(consistency, default, RestingTimeout));
        }
        catch (KvException failure)
        {
            _journal.Problem("rest", $"a {consistency.Name()} read of {key} fails: {failure.Code.Name()} {failure.Message}");
            return null;
        }
    }

    /// <summary>Stops the nodes. Each disk must hold the replicas that the topology wants there, and no others.</summary>
    private void InspectDisks(TopologyReply topology) => Parallel.ForEach(_cluster.Nodes, node =>
    {
        node.Stop();
        var report = DataDirectoryInspection.Inspect(new OsFileSystem(), node.Disk.DataDirectory, everything: false,
            problem => _journal.Problem("damage", $"{node.Name}: {problem}"));
        var held = report.Store?.Partitions.Select(partition => (int)partition.Id.Value).Order().ToList() ?? [];
        var wanted = Enumerable.Range(0, topology.PartitionCount).Where(partition => topology.ReplicasOf(partition).Contains((ushort)node.Number)).ToList();
        if (!held.SequenceEqual(wanted))
            _journal.Problem("places",
                $"the disk of {node.Name} has replicas of {string.Join(' ', held.Except(wanted))} that do not belong there, "
                + $"and lacks {string.Join(' ', wanted.Except(held))}");
    });

    private ChaosReport Judge(ObservedHistory history, ChaosNemesis nemesis, IReadOnlyList<FaultFigures> faults, double seconds, string coordination)
    {
        IHistoryCheck[] checks = [new LinearizabilityCheck(), new DurabilityCheck(), new DivergenceCheck(), new ConvergenceCheck(), new VersionOrderCheck(),
            new OutcomeCheck(), new StalenessCheck(), new AtomicityCheck()];
        var violations = _journal.Problems.ToList();
        foreach (var check in checks)
            foreach (var problem in check.Check(history).Take(MaxToldOfEach)) violations.Add(new Violation(check.Name, problem));
        foreach (var failure in _history.Failures.Where(failure => !nemesis.Excuses(failure.InvokedNs, failure.CompletedNs)).Take(MaxToldOfEach))
            violations.Add(
                new Violation("requests", string.Create(CultureInfo.InvariantCulture,
                $"failed after {(failure.CompletedNs - failure.InvokedNs) / 1e9:F1} s, though nothing was wrong: {failure.Text}")));
        var cut = DurabilityCheck.CutFastWrites(history).ToList();
        foreach (var write in cut.Where(write => !nemesis.Excuses(write.InvokedNs, write.CompletedNs + FastWriteSpreadsNs)).Take(MaxToldOfEach))
            violations.Add(new Violation("fast-writes", $"acknowledged and cut by a new leader, though nothing was wrong: {write}"));
        WriteHistory(history);
        return new ChaosReport(
            _options, _cluster.Nodes.Count, seconds, history, faults,
            [.. checks.Select(c => c.Name), "exit-status", "clients", "nodes", "damage", "recovery",
                "rest", "requests", "fast-writes", "moves", "places", .. CoordinationLoad.Checks, .. EtcdLoad.Checks],
            violations, cut.Count, nemesis.Healings, coordination);
    }

    private void WriteHistory(ObservedHistory history)
    {
        var lines = history.Writes.Select(w => (w.InvokedNs, Text: w.ToString())).Concat(history.Reads.Select(r => (r.InvokedNs, Text: r.ToString())))
            .OrderBy(l => l.InvokedNs);
        File.WriteAllLines(Path.Combine(_directory, "logs", "history.txt"), lines.Select(l => l.Text));
    }
}
