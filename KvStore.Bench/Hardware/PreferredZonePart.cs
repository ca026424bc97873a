using KvStore.Bench.Emulation;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hardware;

/// <summary>
/// kvd between sites, with all primaries at the clients' site. That is where the other stores have their leader.
/// </summary>
internal static class PreferredZonePart
{
    public const string Name = "preferred-zone";

    private const int NearServer = 0;
    private const double Seconds = 1.5;

    public static async Task RunAsync(Testbed bed)
    {
        await ((KvdCluster)bed.Cluster).PreferZoneOfAsync(NearServer, bed.Cancellation);
        bed.Hosts.Use(Profile.Sites, NearServer);
        await MeasureAsync("strong put", LoadOperation.StrongPut);
        await MeasureAsync("fast put", LoadOperation.FastPut);

        Task MeasureAsync(string name, LoadOperation operation) =>
            bed.MeasureLatencyAsync($"{name}, sites with a preferred zone", operation, Testbed.ProbeRate, Seconds);
    }
}
