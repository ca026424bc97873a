using System.Diagnostics;
using System.Text;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Coordination;

/// <summary>The cost of leases, each with one record.</summary>
internal static class LeaseScenario
{
    private const int RenewalsPerTtl = 5;

    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ExpiryTimeout = TimeSpan.FromSeconds(120);
    private static readonly byte[] Prefix = "leased/"u8.ToArray();

    /// <summary>Grants leases, lets them renew, and closes their client, which leaves them to expire.</summary>
    public static async Task<IReadOnlyList<Cost>> MeasureAsync(KvdCluster cluster, int count, CancellationToken cancellation)
    {
        await CoordinationRun.WarmUpAsync(new Target(Target.Native, cluster), cancellation);
        await using KvClient observer = await cluster.ConnectAsync(cancellation);
        var costs = new List<Cost>();
        await using (KvClient holder = await cluster.ConnectAsync(cancellation))
        {
            var leases = new KvLease[count];
            long before = cluster.ResidentBytes;
            var clock = Stopwatch.StartNew();
            await ClientGroup.ForEachAsync(count, async number => leases[number] = await RegisterAsync(holder, number, cancellation), cancellation);
            costs.Add(new Cost("time to grant all", clock.Elapsed.TotalMilliseconds, "ms"));
            ServerUsage usage = await ServerUsage.ObserveAsync(cluster, 2 * Ttl / RenewalsPerTtl, cancellation);
            RequireKept(leases);
            costs.Add(new Cost("servers' CPU for renewals", 100 * usage.Cores, "% of a core"));
            costs.Add(new Cost("WAL of a node for renewals", usage.WalBytes / 1e3, "kB/s"));
            costs.Add(new Cost("servers' memory", (cluster.ResidentBytes - before) / 1e6, "MB"));
        }
        costs.Add(new Cost("time until all have expired (TTL 10 s)", (await ExpiryAsync(observer, cancellation)).TotalSeconds, "s"));
        return costs;
    }

    private static async Task<KvLease> RegisterAsync(KvClient client, int number, CancellationToken cancellation)
    {
        byte[] key = [.. Prefix, .. Encoding.ASCII.GetBytes($"{number}")];
        KvLease lease = await client.GrantAsync(key, Ttl, cancellation);
        await client.PutAsync(key, CoordinationRun.Value, WriteOptions.Strong with { Lease = lease.Id }, cancellation);
        return lease;
    }

    private static void RequireKept(KvLease[] leases)
    {
        if (Array.Find(leases, static lease => lease.LostReason is not null) is { } lost)
            throw new LoadFailedException($"a lease was lost: {lost.LostReason}");
    }

    private static async Task<TimeSpan> ExpiryAsync(KvClient observer, CancellationToken cancellation)
    {
        var clock = Stopwatch.StartNew();
        try
        {
            await observer.WatchAsync(Prefix, null, cancellation).FirstAsync(static update => update.Records.Count == 0, cancellation).AsTask()
                .WaitAsync(ExpiryTimeout, cancellation);
            return clock.Elapsed;
        }
        catch (TimeoutException error)
        {
            throw new LoadFailedException($"the leases have not expired within {ExpiryTimeout.TotalSeconds} s", error);
        }
    }
}
