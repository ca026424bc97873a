using System.Globalization;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Load;

/// <summary>A short closed-loop run on one cluster, and what all its servers did meanwhile for each operation.</summary>
/// <param name="Load">The rate, the latencies and the CPU time.</param>
/// <param name="Switches">How often a thread of the servers was scheduled.</param>
/// <param name="Syncs">The syncs of the servers' logs. NaN if the store does not count them.</param>
/// <param name="Segments">The TCP segments that the whole machine sent, the generator's included.</param>
/// <param name="BusiestUs">The CPU time of the server that used most, in microseconds.</param>
internal sealed record LoadWindow(LoadResult Load, double Switches, double Syncs, double Segments, double BusiestUs)
{
    /// <summary>The time in which the queues fill, as a part of the measured time.</summary>
    private const double WarmUp = 0.1;

    /// <summary>The generator's part of the CPU time that it and the servers used, from 0 to 1.</summary>
    public double GeneratorShare => Load.GeneratorCores / (Load.GeneratorCores + Load.ServerCores);

    public static async Task<LoadWindow> MeasureAsync(
        ServerCluster cluster, ILoadTarget target, KeySpace keys, LoadOperation operation, int clients, TimeSpan duration, CancellationToken cancellation)
    {
        var timing = new LoadTiming(duration * WarmUp, duration);

        // The syncs are read first and last, because the servers do work to report them.
        double syncs = await cluster.CountSyncsAsync(cancellation);
        (double switches, double segments) = (cluster.Switches, SentSegments());
        double[] before = [.. cluster.Processes.Select(static process => process.CpuSeconds)];
        LoadResult load = await ClosedLoop.MeasureAsync(target, keys, operation, clients, timing, () => cluster.CpuSeconds);
        double[] used = [.. cluster.Processes.Zip(before, static (process, earlier) => process.CpuSeconds - earlier)];
        (switches, segments) = (cluster.Switches - switches, SentSegments() - segments);
        syncs = await cluster.CountSyncsAsync(cancellation) - syncs;

        // The counts include the warm-up, and the operation that each client had in flight when the time ended.
        double operations = (load.Operations * (1 + WarmUp)) + clients;
        return new LoadWindow(load, switches / operations, syncs / operations, segments / operations, load.ServerUsPerOperation * used.Max() / used.Sum());
    }

    private static long SentSegments()
    {
        string[][] tcp = [.. File.ReadLines("/proc/net/snmp").Select(static line => line.Split(' ')).Where(static fields => fields[0] == "Tcp:")];
        return long.Parse(tcp[1][Array.IndexOf(tcp[0], "OutSegs")], CultureInfo.InvariantCulture);
    }
}
