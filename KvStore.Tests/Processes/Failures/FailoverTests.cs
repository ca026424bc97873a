using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Checkers;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Failures;

/// <summary>
/// The node with the most primaries gets kill -9, and is restarted. Meanwhile clients make fast writes of keys that are written once, and strong
/// operations on keys that they all share.
/// </summary>
[TestFixture]
[NonParallelizable]
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
[Slow]
internal sealed class FailoverTests
{
    private const int FastLoops = 8;
    private const int ContendingLoops = 8;
    private const int ContendedKeys = 8;

    private readonly ConcurrentQueue<byte[]> _fast = new();
    private readonly HistoryRecorder _history = new();
    private long _strong;

    [Test]
    public async Task Fast_writes_survive_strong_ones_stay_linearizable_and_the_replicas_converge()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover with { Partitions = 64 });
        await using var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] });
        using var stop = new CancellationTokenSource();
        var loops = Enumerable.Range(0, FastLoops).Select(i => Task.Run(() => PutFastAsync(client, i, stop.Token)))
            .Concat(Enumerable.Range(0, ContendingLoops).Select(i => Task.Run(() => ContendAsync(client, i, stop.Token)))).ToArray();

        Advance(1_000);
        var victim = await LeaderOfMostAsync(client, cluster);
        victim.Kill();
        Advance(1_000);
        victim.Start();
        Advance(1_000);
        await stop.CancelAsync();
        await Task.WhenAll(loops);

        cluster.WaitUntilWritable();
        var contents = await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30));
        await EventuallyMergedAsync(cluster);
        var missing = await MissingAsync(client, [.. _fast]);
        var unknown = _history.Operations.Count(o => o.Outcome == RegisterOutcome.Unknown);
        await TestContext.Out.WriteLineAsync(
            $"killed {victim.Name}; {_fast.Count} fast writes acknowledged, {missing} missing; "
            + $"{_history.Operations.Count} strong operations, {unknown} unknown; {contents.Records} records equal on all nodes");
        missing.ShouldBe(0);
        LinearizabilityChecker.Check(_history.Operations).ToString().ShouldBe(LinearizabilityResult.Linearizable.ToString());
    }

    /// <summary>A primary without followers acknowledges fast writes for as long as it believes that it leads. The others then continue without it.</summary>
    [Test]
    public async Task Fast_writes_that_only_a_dead_primary_held_come_back_with_it()
    {
        using var cluster = new KvdCluster(ClusterOptions.Failover);
        KvdProcess alone;
        await using (var client = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] }))
            alone = await LeaderOfMostAsync(client, cluster);
        KvdProcess[] others = [.. cluster.Nodes.Where(node => node != alone)];
        await using (var client = await KvClient.ConnectAsync(
            new KvClientOptions { Endpoints = [alone.Endpoint], CoordinatorOnly = true, Timeout = TimeSpan.FromSeconds(1) }))
        {
            foreach (var other in others) other.Kill();
            using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(3));
            await Task.WhenAll(Enumerable.Range(0, FastLoops).Select(i => Task.Run(() => PutFastAsync(client, i, stop.Token))));
        }

        alone.Kill();
        KvdProcess.Start(others);
        cluster.WaitForPrimaries();
        alone.Start();
        cluster.WaitUntilWritable();
        await ReplicaContents.EqualOnAll(cluster, TimeSpan.FromSeconds(30));
        await EventuallyMergedAsync(cluster);

        await using var reader = await KvClient.ConnectAsync(new KvClientOptions { Endpoints = [.. cluster.Nodes.Select(n => n.Endpoint)] });
        var missing = await MissingAsync(reader, [.. _fast]);
        var merged = (await Task.WhenAll(cluster.Nodes.Select(n => n.MetricAsync("kvd_merges_total{result=\"merged\"}")))).Sum();
        await TestContext.Out.WriteLineAsync($"{_fast.Count} fast writes acknowledged by {alone.Name} alone, {merged} merged, {missing} missing");
        missing.ShouldBe(0);
        merged.ShouldBeGreaterThan(0);
    }

    /// <summary>Waits until no node has detached writes left.</summary>
    private static Task EventuallyMergedAsync(KvdCluster cluster) => Eventually.HoldsAsync(
        async () => (await Task.WhenAll(cluster.Nodes.Select(n => n.MetricAsync("kvd_detached_writes")))).Sum() == 0);

    /// <summary>Waits for progress of both kinds of load.</summary>
    private void Advance(int operations)
    {
        var (fast, strong) = (_fast.Count, Volatile.Read(ref _strong));
        Eventually.Holds(() => _fast.Count > fast + operations && Volatile.Read(ref _strong) > strong + operations);
    }

    private static async Task<KvdProcess> LeaderOfMostAsync(KvClient client, KvdCluster cluster)
    {
        var leaders = (await client.Admin.TopologyAsync()).Leaders;
        var led = await Task.WhenAll(cluster.Nodes.Select(async n => (Node: n, Id: (await client.Admin.StatusAsync(n.Endpoint)).Node)));
        return led.MaxBy(n => leaders.Count(l => l == n.Id)).Node;
    }

    private static async Task<int> MissingAsync(KvClient client, byte[][] keys)
    {
        var missing = 0;
        foreach (var chunk in keys.Chunk(1000))
        {
            var results = await client.GetManyAsync([.. chunk.Select(k => (ReadOnlyMemory<byte>)k)], ReadOptions.Quorum);
            results.ShouldAllBe(r => r.Error == KvError.None);
            missing += results.Count(r => !r.Found);
        }

        return missing;
    }

    private async Task PutFastAsync(KvClient client, int loop, CancellationToken stop)
    {
        for (var n = 0; !stop.IsCancellationRequested; n++)
        {
            var key = Encoding.UTF8.GetBytes($"fast{loop}/{n}");
            try
            {
                await client.PutAsync(key, key, WriteOptions.Fast, CancellationToken.None);
                _fast.Enqueue(key);
            }
            catch (KvException)
            {
                // The write was not acknowledged, so it may or may not be there.
            }
        }
    }

    private async Task ContendAsync(KvClient client, int loop, CancellationToken stop)
    {
        var random = new Random(loop);
        for (var n = 0; !stop.IsCancellationRequested; n++)
        {
            var key = $"contended{random.Next(ContendedKeys)}";
            var operation = new RegisterOperation
            {
                Client = loop,
                Key = key,
                Action = random.Next(2) == 0 ? RegisterAction.Get : random.Next(8) == 0 ? RegisterAction.Delete : RegisterAction.Put,
                Outcome = RegisterOutcome.Unknown,
                Value = string.Create(CultureInfo.InvariantCulture, $"{loop}.{n}"),
                InvokedAt = _history.Tick(),
            };
            _history.Record(await RunAsync(client, operation));
            Interlocked.Increment(ref _strong);
        }
    }

    private async Task<RegisterOperation> RunAsync(KvClient client, RegisterOperation operation)
    {
        var key = Encoding.UTF8.GetBytes(operation.Key);
        try
        {
            switch (operation.Action)
            {
                case RegisterAction.Get:
                    var read = await client.GetAsync(key, ReadOptions.Quorum, CancellationToken.None);
                    operation = operation with
                    {
                        Value = read.Found ? Encoding.UTF8.GetString(read.Value.Span) : null,
                        Revision = read.Found ? read.Revision.ToString() : null,
                    };
                    break;
                case RegisterAction.Delete:
                    var deleted = await client.DeleteAsync(key, WriteOptions.Strong, CancellationToken.None);
                    operation = operation with { Value = null, Existed = deleted.Existed };
                    break;
                default:
                    var put = await client.PutAsync(key, Encoding.UTF8.GetBytes(operation.Value!), WriteOptions.Strong, CancellationToken.None);
                    operation = operation with { Revision = put.Revision.ToString() };
                    break;
            }

            return operation with { Outcome = RegisterOutcome.Ok, ReturnedAt = _history.Tick() };
        }
        catch (KvException e)
        {
            var outcome = e.Outcome == Outcome.NotApplied ? RegisterOutcome.NotApplied : RegisterOutcome.Unknown;
            return operation with { Outcome = outcome, ReturnedAt = _history.Tick() };
        }
    }
}
