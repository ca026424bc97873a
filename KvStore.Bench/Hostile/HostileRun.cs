using KvStore.Bench.Cluster;
using KvStore.Bench.Http;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Probes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hostile;

/// <summary>
/// What 16 ordinary clients notice of hostile ones: their latency beside each, and alone in turn with it, so that a busy machine disturbs both alike.
/// Beside a hostile client of the HTTP API, 4 more use the API of the same node.
/// </summary>
internal sealed class HostileRun(KvdCluster cluster, KeySpace keys, TextWriter progress)
{
    /// <summary>The memory budget of a node with the default configuration: memtables, block cache, large requests, and what waits for answers.</summary>
    private const double MemoryBudgetMegabytes = 768;

    private const double MaxTimesSlower = 3;

    private const int BinaryClients = 16;
    private const int HttpClients = 4;

    private static readonly TimeSpan FirstWarmUp = TimeSpan.FromSeconds(4);

    /// <summary>The warm-up and duration of each measurement.</summary>
    public required LoadTiming Timing { get; init; }

    /// <summary>How often each hostile client is measured; the median counts.</summary>
    public required int Rounds { get; init; }

    public async Task<IReadOnlyList<ReportRow>> RunAsync(IEnumerable<IHostileClient> clients, CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.PerClient);
        await using ILoadTarget api = new KvdHttpTarget(cluster.ApiAddresses[0]);
        await target.ConnectAsync(BinaryClients, cancellation);
        await api.ConnectAsync(HttpClients, cancellation);
        await ClosedLoop.FillAsync(target, keys, LoadOperation.StrongPut, BinaryClients, cancellation);
        Part[] binary = Mix(target, BinaryClients, "");
        Part[] both = [.. binary, .. Mix(api, HttpClients, " over HTTP")];
        var rows = new List<ReportRow>();
        foreach (IHostileClient client in clients)
        {
            await client.PrepareAsync(cluster, cancellation);
            Part[] mix = client.IsHttp ? both : binary;

            // The first quiet figure would otherwise include the JIT compilation of the clients, and make the ratio look better.
            if (rows.Count == 0)
                await MeasureMixAsync(mix, Timing with { Duration = FirstWarmUp });
            rows.AddRange(await MeasureAsync(client, mix, cancellation));
        }
        return rows;
    }

    /// <summary>Half of the clients write.</summary>
    private static Part[] Mix(ILoadTarget target, int clients, string suffix) =>
    [
        new(target, LoadOperation.StrongPut, clients / 2, suffix),
        new(target, LoadOperation.QuorumGet, clients / 4, suffix),
        new(target, LoadOperation.LocalGet, clients / 4, suffix),
    ];

    private async Task<List<ReportRow>> MeasureAsync(IHostileClient client, Part[] mix, CancellationToken cancellation)
    {
        var alone = new List<LoadResult[]>();
        var beside = new List<LoadResult[]>();
        double memory = 0;
        int downBefore = TimesDown();
        for (int round = 0; round < Rounds; round++)
        {
            cancellation.ThrowIfCancellationRequested();
            alone.Add(await MeasureMixAsync(mix, Timing));
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            Task hostile = client.RunAsync(cluster, stop.Token);
            beside.Add(await MeasureMixAsync(mix, Timing));
            memory = Math.Max(memory, Memory.LargestMegabytes(cluster));
            await stop.CancelAsync();
            await hostile;
            progress.WriteLine($"{client.Name}, round {round + 1}: {Describe(mix, alone[^1])} alone; {Describe(mix, beside[^1])} beside it");
            if (client.Seen.Length > 0)
                progress.WriteLine($"  its connections: {client.Seen}");
        }
        double diskMs = client.LargeWritesAhead == 0
            ? 0
            : client.LargeWritesAhead * DiskProbe.MedianLargeWriteMs(Path.GetDirectoryName(cluster.Processes.First().LogPath)!);
        var rows = new List<ReportRow>();
        for (int part = 0; part < mix.Length; part++)
        {
            double quiet = Statistics.Median(alone.Select(results => results[part].P99Us / 1000));
            double disturbed = Statistics.Median(beside.Select(results => results[part].P99Us / 1000));
            string less = diskMs > 0 ? FormattableString.Invariant($" (less {diskMs:0} ms for the disk)") : "";
            rows.Add(new(
                $"{client.Name}: p99 of {mix[part].Name}, beside it{less} and alone", Math.Max(0, disturbed - diskMs), null, quiet, "ms",
                Goal.AtMost(MaxTimesSlower)));
        }
        rows.Add(new($"{client.Name}: failed requests of others", beside.Sum(static results => results.Sum(static result => result.Failures)), null, null, "",
            Goal.AtMost(0)));
        rows.Add(new($"{client.Name}: nodes declared down", TimesDown() - downBefore, null, null, "", Goal.AtMost(0)));
        rows.Add(new($"{client.Name}: RSS of the largest node", memory, null, null, "MB", Goal.AtMost(MemoryBudgetMegabytes)));
        return rows;
    }

    private Task<LoadResult[]> MeasureMixAsync(Part[] mix, LoadTiming timing) => Task.WhenAll(
        mix.Select(part => ClosedLoop.MeasureAsync(part.Target, keys, part.Operation, part.Clients, timing, () => cluster.CpuSeconds)));

    private static string Describe(Part[] mix, LoadResult[] results) =>
        string.Join(", ", results.Zip(mix, static (result, part) => FormattableString.Invariant($"{part.Name} {result.P99Us / 1000:0.0} ms")));

    /// <summary>Returns how often nodes have reported a peer as down.</summary>
    private int TimesDown() =>
        cluster.Processes.Sum(static process => File.ReadLines(process.LogPath).Count(static line => line.Contains(" is down", StringComparison.Ordinal)));

    /// <summary>The ordinary clients that do one operation.</summary>
    private sealed record Part(ILoadTarget Target, LoadOperation Operation, int Clients, string Suffix)
    {
        public string Name => $"{Operation}{Suffix}";
    }
}
