using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>
/// Bursts of etcd's transactions between emulated sites. Each compares and creates its own key in several directories,
/// so their keys interleave.
/// </summary>
internal static class SitesScenario
{
    public static async Task<IReadOnlyList<Cost>> MeasureAsync(
        ServerCluster cluster, EmulatedHosts hosts, int transactions, CancellationToken cancellation)
    {
        string? url = (cluster as EtcdCluster)?.LeaderUrl;
        if (cluster is KvdCluster kvd)
            url = await EtcdTarget.FindLeaderAsync(kvd.EtcdUrls, pinned: null, cancellation);
        string host = new Uri(url ?? throw new LoadFailedException("the members know no leader")).Host;
        int leader = EmulatedNetwork.ServerAddresses.ToList().IndexOf(host);
        await using var client = await EtcdCoordinationClient.ConnectAsync(cluster, leader, cancellation);
        int bursts = 0;
        hosts.Use(Profile.Sites, leader);
        try
        {
            // The first burst opens the windows of TCP.
            await BurstAsync(8);
            return [await CostAsync(8), await CostAsync(9), await CostAsync(128)];
        }
        finally
        {
            // A killed server ends only when its disk has answered.
            hosts.Use(Profile.Instant);
        }

        async Task<Cost> CostAsync(int keys)
        {
            double ms = Statistics.Median([await BurstAsync(keys), await BurstAsync(keys), await BurstAsync(keys)]);
            string name = $"{transactions} transactions of {keys} keys between sites: time";
            return new(name, ms, "ms") { OverEtcd = Goal.AtMost(1.5) };
        }

        async Task<double> BurstAsync(int keys)
        {
            (int burst, double startMs) = (bursts++, Monotonic.NowMs);
            await Task.WhenAll(Enumerable.Range(0, transactions).Select(item =>
                client.CreateAsync(Enumerable.Range(0, keys).Select(directory => $"{burst}/{directory}/{item}"))));
            return Monotonic.NowMs - startMs;
        }
    }
}
