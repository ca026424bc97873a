using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Bench.Cluster;

/// <summary>`key-history`: what a key history adds to a put, whether it keeps its limit, and how its commands grow with the keys.</summary>
internal sealed class KeyHistoryPart(CommonOptions common) : IClusterPart
{
    private const int Clients = 64;
    private const int BatchKeys = 500;
    private const double LimitMib = 256;

    public string Name => "key-history";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        int scale = arguments.GetValue(common.Quick) ? 100 : 1;
        StoreCatalog catalog = common.Catalog(arguments);
        List<ReportRow> rows = [.. await CostAsync(catalog, scale, cancellation)];

        await using var cluster = (KvdCluster)catalog.Create("kvd");
        await cluster.StartAsync(cancellation);
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        (double show, double rollback) = await CommandsAsync(cluster, client, 10_000 / scale, cancellation);
        (double showMore, double rollbackMore) = await CommandsAsync(cluster, client, 100_000 / scale, cancellation);
        rows.Add(new ReportRow($"history show of {100_000 / scale} keys, over a tenth of them", showMore, show, null, "s", Goal.AtMost(10)));
        rows.Add(new ReportRow($"rollback of {100_000 / scale} keys, over a tenth of them", rollbackMore, rollback, null, "s", Goal.AtMost(10)));

        var value = new KeySpace(0, 256).Value;
        await CommandAsync(cluster, cancellation, "history", "enable", "{size}/");
        rows.Add(await SizeAsync(cluster, "overwrites of one key", 1_000_000 / scale, async number =>
            await client.PutAsync("{size}/one", value, cancellation: cancellation), cancellation));
        rows.Add(await SizeAsync(cluster, "keys that come and go", 1_000_000 / scale, async number =>
        {
            await client.PutAsync($"{{size}}/{number}", value, cancellation: cancellation);
            await client.DeleteAsync($"{{size}}/{number}", cancellation: cancellation);
        }, cancellation));
        return rows;
    }

    private static async Task<ReportRow[]> CostAsync(StoreCatalog catalog, int scale, CancellationToken cancellation)
    {
        var keys = new KeySpace(20_000 / scale, 256);
        await using var clusters = new ClusterSet();
        KvdCluster[] three = [.. catalog.CreateKvdOfSizes([(3, 1), (3, 1), (3, 1)])];
        clusters.AddRange(three);
        await Alternation.StartAsync(clusters, keys, cancellation);
        await CommandAsync(three[1], cancellation, "history", "enable", "other/");
        await CommandAsync(three[2], cancellation, "history", "enable", "bench-");

        LoadSeries[] all = [.. three.Select(static cluster => new LoadSeries(cluster, LoadOperation.StrongPut, Clients))];
        await new Alternation(keys, scale == 1 ? 15 : 1, TimeSpan.FromSeconds(1), Console.Error).MeasureAsync(all, cancellation);
        double[] cpu = [.. all.Select(static series => Statistics.Median(series.Rounds.Select(static window => window.Load.ServerUsPerOperation)))];
        return
        [
            new ReportRow("CPU of a put outside the prefix, over no history", cpu[1], cpu[0], null, "us", null),
            new ReportRow("CPU of a put with a history, over no history", cpu[2], cpu[0], null, "us", Goal.AtMost(2.5)),
        ];
    }

    /// <summary>Changes each key of a new prefix once, and returns the seconds of listing and of undoing that.</summary>
    private static async Task<(double Show, double Rollback)> CommandsAsync(KvdCluster cluster, KvClient client, int keys, CancellationToken cancellation)
    {
        string prefix = $"{{{keys}}}/";
        await WriteAsync("before");
        await CommandAsync(cluster, cancellation, "history", "enable", prefix);
        string time = DateTimeOffset.UtcNow.ToString("O", CultureInfo.InvariantCulture);
        await Task.Delay(TimeSpan.FromMilliseconds(50), cancellation);
        await WriteAsync("after");
        return (
            await CommandAsync(cluster, cancellation, "history", "show", "--prefix", prefix),
            await CommandAsync(cluster, cancellation, "rollback", "--prefix", prefix, "--to", time));

        async Task WriteAsync(string value)
        {
            foreach (int[] some in Enumerable.Range(0, keys).Chunk(BatchKeys))
                await client.BatchAsync(Array.ConvertAll(some, key => WriteOperation.Put($"{prefix}{key}", value)), cancellation: cancellation);
        }
    }

    /// <summary>Returns the largest size that the histories had while a step ran many times.</summary>
    public static async Task<ReportRow> SizeAsync(KvdCluster cluster, string what, int times, Func<int, ValueTask> step, CancellationToken cancellation)
    {
        double before = await MibAsync(), largest = before;
        var clock = Stopwatch.StartNew();
        Task load = LoadGenerator.FillAsync(times, 4 * Clients, (_, number) => step(number), cancellation);
        while (await Task.WhenAny(load, Task.Delay(TimeSpan.FromSeconds(0.5), cancellation)) != load)
            largest = Math.Max(largest, await MibAsync());
        await load;
        Console.Error.WriteLine(
            $"{what}: {clock.Elapsed.TotalSeconds:0} s, tables {cluster.LargestBytesOf("store") >> 20} MiB, RSS {Memory.LargestMegabytes(cluster):0} MB");
        return new ReportRow($"growth of the histories by {times} {what}", largest - before, null, LimitMib, "MiB", Goal.AtMost(1.05));

        async Task<double> MibAsync() => await cluster.SumMetricAsync("kvd_system_bytes{kind=\"key_history\"}", cancellation) / (1 << 20);
    }

    /// <summary>Runs kvctl, and returns its seconds.</summary>
    public static async Task<double> CommandAsync(KvdCluster cluster, CancellationToken cancellation, params string[] words)
    {
        (string program, string[] arguments) = cluster.CommandLine(words);
        CommandRun run = await CommandRun.RunAsync(program, arguments, cancellation);
        return run.ExitCode == 0 ? run.Elapsed.TotalSeconds : throw new LoadFailedException($"kvctl {words[0]} ended with {run.ExitCode}: {run.Errors}");
    }
}
