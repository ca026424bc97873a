using KvStore.Bench.Cluster;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Probes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hostile;

/// <summary>
/// What 16 ordinary clients notice of hostile ones: their latency beside each, and alone in turn with it, so that a busy machine disturbs both alike.
/// </summary>
internal sealed class HostileRun(KvdCluster cluster, KeySpace keys, TextWriter progress)
{
    /// <summary>The memory budget of a node with the default configuration: memtables, block cache, large requests, and what waits for answers.</summary>
    private const double MemoryBudgetMegabytes = 768;

    private const double MaxTimesSlower = 3;

    private static readonly (LoadOperation Operation, int Clients)[] Mix =
        [(LoadOperation.StrongPut, 8), (LoadOperation.QuorumGet, 4), (LoadOperation.LocalGet, 4)];

    /// <summary>The warm-up and duration of each measurement.</summary>
    public required LoadTiming Timing { get; init; }

    /// <summary>How often each hostile client is measured; the median counts.</summary>
    public required int Rounds { get; init; }

    public async Task<IReadOnlyList<ReportRow>> RunAsync(IEnumerable<IHostileClient> clients, CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.PerClient);
        await target.ConnectAsync(Mix.Sum(static part => part.Clients), cancellation);
        await ClosedLoop.FillAsync(target, keys, LoadOperation.StrongPut, Mix.Sum(static part => part.Clients), cancellation);
        var rows = new List<ReportRow>();
        foreach (IHostileClient client in clients)
        {
            await client.PrepareAsync(cluster, cancellation);
            rows.AddRange(await MeasureAsync(client, target, cancellation));
        }
        return rows;
    }

    private async Task<List<ReportRow>> MeasureAsync(IHostileClient client, ILoadTarget target, CancellationToken cancellation)
    {
        var alone = new List<LoadResult[]>();
        var beside = new List<LoadResult[]>();
        double memory = 0;
        int downBefore = TimesDown();
        for (int round = 0; round < Rounds; round++)
        {
            cancellation.ThrowIfCancellationRequested();
            alone.Add(await MeasureMixAsync(target));
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            Task hostile = client.RunAsync(cluster, stop.Token);
            beside.Add(await MeasureMixAsync(target));
            memory = Math.Max(memory, Memory.LargestMegabytes(cluster));
            await stop.CancelAsync();
            await hostile;
            await progress.WriteLineAsync($"{client.Name}, round {round + 1}: {Describe(alone[^1])} alone; {Describe(beside[^1])} beside it");
        }
        double diskMs = client.LargeWritesAhead == 0
            ? 0
            : client.LargeWritesAhead * DiskProbe.MedianLargeWriteMs(Path.GetDirectoryName(cluster.Processes.First().LogPath)!);
        var rows = new List<ReportRow>();
        for (int part = 0; part < Mix.Length; part++)
        {
            double quiet = Statistics.Median(alone.Select(results => results[part].P99Us / 1000));
            double disturbed = Statistics.Median(beside.Select(results => results[part].P99Us / 1000));
            string less = diskMs > 0 ? FormattableString.Invariant($" (less {diskMs:0} ms for the disk)") : "";
            rows.Add(new(
                $"{client.Name}: p99 of {Mix[part].Operation}, beside it{less} and alone", Math.Max(0, disturbed - diskMs), null, quiet, "ms",
                Goal.AtMost(MaxTimesSlower)));
        }
        rows.Add(new($"{client.Name}: failed requests of others", beside.Sum(static results => results.Sum(static result => result.Failures)), null, null, "",
            Goal.AtMost(0)));
        rows.Add(new($"{client.Name}: nodes declared down", TimesDown() - downBefore, null, null, "", Goal.AtMost(0)));
        rows.Add(new($"{client.Name}: RSS of the largest node", memory, null, null, "MB", Goal.AtMost(MemoryBudgetMegabytes)));
        return rows;
    }

    private Task<LoadResult[]> MeasureMixAsync(ILoadTarget target) => Task.WhenAll(
        Mix.Select(part => ClosedLoop.MeasureAsync(target, keys, part.Operation, part.Clients, Timing, () => cluster.CpuSeconds)));

    private static string Describe(LoadResult[] results) =>
        string.Join(", ", results.Zip(Mix, static (result, part) => FormattableString.Invariant($"{part.Operation} {result.P99Us / 1000:0.0} ms")));

    /// <summary>Returns how often nodes have reported a peer as down.</summary>
    private int TimesDown() =>
        cluster.Processes.Sum(static process => File.ReadLines(process.LogPath).Count(static line => line.Contains(" is down", StringComparison.Ordinal)));
}
