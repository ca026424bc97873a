using System.Diagnostics;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Coordination;

/// <summary>The cost of watching many keys: first as one prefix, then with a watch for each.</summary>
internal static class WatchedKeysScenario
{
    private const int Clients = 10;
    private const int Copies = 5;

    public static async Task<IReadOnlyList<Cost>> MeasureAsync(KvdCluster cluster, int count, CancellationToken cancellation)
    {
        var keys = new KeySpace(count, CoordinationRun.Value.Length);
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(Limits.BatchOperations))
        {
            WriteOperation[] puts = [.. numbers.Select(number => new WriteOperation(WriteKind.Put, keys[number], keys.Value))];
            await client.BatchAsync(puts, perPartition: true, cancellation: cancellation);
        }
        return [.. await OnePrefixAsync(cluster, client, count, cancellation), .. await WatchEachAsync(cluster, keys, cancellation)];
    }

    private static async Task<Cost[]> OnePrefixAsync(KvdCluster cluster, KvClient client, int count, CancellationToken cancellation)
    {
        long serversBefore = cluster.ResidentBytes;
        var copies = new List<(double Ms, long ClientBytes, long ServerBytes)>();
        for (int copy = 0; copy < Copies; copy++)
        {
            long clientBefore = GC.GetTotalMemory(forceFullCollection: true);
            var clock = Stopwatch.StartNew();
            await using IAsyncEnumerator<WatchUpdate> updates = client.WatchAsync("bench-"u8.ToArray(), null, cancellation).GetAsyncEnumerator(cancellation);
            if (!await updates.MoveNextAsync() || updates.Current.Records.Count != count)
                throw new LoadFailedException($"the first copy does not have all {count} records");
            copies.Add((clock.Elapsed.TotalMilliseconds, GC.GetTotalMemory(forceFullCollection: true) - clientBefore, cluster.ResidentBytes - serversBefore));
        }
        return
        [
            new Cost("one prefix, time of the first copy", Statistics.Median(copies.Select(static copy => copy.Ms)), "ms"),
            new Cost("one prefix, client's memory", copies[0].ClientBytes / 1e6, "MB"),
            new Cost("one prefix, servers' memory", copies[0].ServerBytes / 1e6, "MB"),
        ];
    }

    private static async Task<Cost[]> WatchEachAsync(KvdCluster cluster, KeySpace keys, CancellationToken cancellation)
    {
        await using var clients = new ClientGroup(new Target(Target.Native, cluster), cancellation);
        await clients.ResizeAsync(Clients);
        await using var watches = new Jobs();
        (long serversBefore, long clientBefore) = (cluster.ResidentBytes, GC.GetTotalMemory(forceFullCollection: true));
        var clock = Stopwatch.StartNew();
        await clients.StartAsync(
            watches, keys.Count, (at, job) => ((KvdCoordinationClient)clients[at]).WatchKeyAsync(keys[at], job));
        double ms = clock.Elapsed.TotalMilliseconds;
        ServerUsage usage = await ServerUsage.ObserveAsync(cluster, 2 * CoordinationRun.Settling, cancellation);
        return
        [
            new Cost("a watch each, time to begin all", ms, "ms"),
            new Cost("a watch each, clients' memory", (GC.GetTotalMemory(forceFullCollection: true) - clientBefore) / 1e6, "MB"),
            new Cost("a watch each, servers' memory", (cluster.ResidentBytes - serversBefore) / 1e6, "MB"),
            new Cost("a watch each, servers' CPU afterwards", 100 * usage.Cores, "% of a core"),
        ];
    }
}
