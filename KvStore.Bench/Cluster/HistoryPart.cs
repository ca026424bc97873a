using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>`history`: whether disk and memory level off while few etcd keys are overwritten, and whether watchers get every revision.</summary>
internal sealed class HistoryPart(CommonOptions common) : IClusterPart
{
    private const int Keys = 1_000;
    private const int ValueBytes = 256;
    private const int Clients = 64;
    private const int Steps = 10;

    /// <summary>How far the slow watcher stays behind: half of the history.</summary>
    private const int SlowLag = 50_000;

    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromSeconds(60);

    private readonly Option<int?> _overwrites = CommonOptions.Count("--overwrites", "history: the number of puts (default 1,000,000, with --quick 20,000)");

    public string Name => "history";

    public IReadOnlyList<Option> Options => [_overwrites];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        int total = arguments.GetValue(_overwrites) ?? (arguments.GetValue(common.Quick) ? 20_000 : 1_000_000);
        var keys = new KeySpace(Keys, ValueBytes);
        await using var cluster = (KvdCluster)common.Catalog(arguments).Create(KvdCluster.EtcdName);
        await cluster.StartAsync(cancellation);
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.Multiplexed);
        await target.ConnectAsync(Clients, cancellation);
        await ClosedLoop.FillAsync(target, keys, LoadOperation.StrongPut, Clients, cancellation);

        await using var watchers = new RevisionWatchers(await EtcdTarget.RevisionAsync(cluster.EtcdUrls[0], cancellation), total);
        foreach (string url in cluster.EtcdUrls)
            watchers.Add(url, lag: 0);
        watchers.Add(cluster.EtcdUrls[^1], Math.Min(SlowLag, total / 2));

        var rows = new List<ReportRow>();
        for (int done = 0, step = Math.Max(1, total / Steps); done < total; done += step)
        {
            (int first, int count) = (done, Math.Min(step, total - done));
            var clock = Stopwatch.StartNew();
            await LoadGenerator.FillAsync(count, Clients, async (client, put) =>
            {
                await target.RunOnceAsync(client, LoadOperation.StrongPut, keys[(first + put) % Keys], keys.Value);
                watchers.OnWritten();
            }, cancellation);
            rows.AddRange(await SampleAsync(cluster, done + count, count / clock.Elapsed.TotalSeconds));
            await watchers.CheckAsync();
        }
        await watchers.FinishAsync(CatchUpTimeout, cancellation);
        return [.. rows, new ReportRow($"revisions that each of {watchers.Count} watchers got once and in order", total, null, null, "revisions", null)];
    }

    /// <summary>Each size is that of the node with the largest one.</summary>
    private static async Task<ReportRow[]> SampleAsync(KvdCluster cluster, int done, double rate)
    {
        (string What, double Figure, string Unit)[] figures =
        [
            ("WAL", cluster.LargestBytesOf("wal") / 1e6, "MB"),
            ("tables", cluster.LargestBytesOf("store") / 1e6, "MB"),
            ("RSS", Memory.LargestMegabytes(cluster), "MB"),
            ("rate", rate, "puts/s"),
        ];
        string after = string.Create(CultureInfo.InvariantCulture, $"{done:N0} overwrites");
        string line = string.Join(", ", figures.Select(static one => $"{one.What} {TextTable.Number(one.Figure)} {one.Unit}"));
        Console.Error.WriteLine($"{after}: {line}");
        return [.. figures.Select(one => new ReportRow($"{after}: {one.What}", one.Figure, null, null, one.Unit, null))];
    }
}
