using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Bench.Cluster;

/// <summary>`undo`: how the time of `kvctl undo` grows with the keys of a deletion.</summary>
internal sealed class UndoPart(CommonOptions common) : IClusterPart
{
    public string Name => "undo";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool isQuick = arguments.GetValue(common.Quick);
        int[] sizes = isQuick ? [10, 100] : [1_000, 10_000, 100_000];
        await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd");
        await Alternation.StartAsync([cluster], new KeySpace(100, 100), cancellation);
        int runs = 0;
        List<double>[] seconds = await Alternation.RunAsync<int, double>(
            sizes, (keys, _) => MeasureAsync(cluster, $"undo{runs++}/", keys, cancellation), isQuick ? 1 : 3, TimeSpan.Zero, Console.Error);
        double[] medians = Array.ConvertAll(seconds, times => Statistics.Median(times));
        return
        [
            .. sizes.Zip(medians, static (keys, time) => new ReportRow($"undo of {keys:N0} deleted keys", time, null, null, "s", null)),
            new ReportRow("time of ten times the keys", medians[^1] / medians[^2], null, null, "x", Goal.AtMost(10)),
        ];
    }

    private static async Task<double> MeasureAsync(KvdCluster cluster, string prefix, int keys, CancellationToken cancellation)
    {
        await using KvClient client = await cluster.ConnectAsync(cancellation);
        string value = new('v', 100);
        foreach (WriteOperation[] puts in Enumerable.Range(0, keys).Select(n => WriteOperation.Put($"{prefix}{n}", value)).Chunk(1_000))
            await client.BatchAsync(puts, WriteOptions.Strong, perPartition: true, cancellation);
        await KeyHistoryPart.CommandAsync(cluster, cancellation, "delete", "--prefix", prefix);
        KeyHistory history = await (await client.HistoryReaderAsync(cancellation)).ReadAsync(WriteOperation.Delete($"{prefix}0").Key);
        double seconds = await KeyHistoryPart.CommandAsync(cluster, cancellation, "undo", history.Changes[^1].By.Stamp!.Value.Id, "--prefix", prefix);
        int restored = await client.ScanRecordsAsync(prefix, cancellation: cancellation).CountAsync(cancellation);
        return restored == keys ? seconds : throw new LoadFailedException($"the undo has restored {restored} of {keys} keys");
    }
}
