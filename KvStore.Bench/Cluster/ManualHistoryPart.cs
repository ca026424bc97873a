using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;
using KvStore.Protocol.Client;

namespace KvStore.Bench.Cluster;

/// <summary>`manual-history`: what a new cluster's policy adds to a program's put, and whether it keeps its limit.</summary>
internal sealed class ManualHistoryPart(CommonOptions common) : IClusterPart
{
    private const int Clients = 64;

    public string Name => "manual-history";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        int scale = arguments.GetValue(common.Quick) ? 100 : 1;
        var keys = new KeySpace(20_000 / scale, 256);
        await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd");
        await Alternation.StartAsync([cluster], keys, cancellation);
        ReportRow cost = await CostAsync(cluster, keys, rounds: scale == 1 ? 61 : 1, cancellation);
        await KeyHistoryPart.CommandAsync(cluster, cancellation, "history", "enable", "--manual");

        // The limit holds for each primary, so all keys have one hash tag.
        await using KvClient client = await cluster.ConnectManualAsync(cancellation);
        return [cost, await SizeAsync("overwrites of one key", _ => 0), await SizeAsync("new keys", number => number)];

        Task<ReportRow> SizeAsync(string what, Func<int, int> keyOf) => KeyHistoryPart.SizeAsync(
            cluster, $"manual {what}", 1_000_000 / scale,
            async number => await client.PutAsync($"{{size}}/{keyOf(number)}", keys.Value, cancellation: cancellation),
            cancellation);
    }

    /// <summary>One cluster alternates between the policy and none, because two clusters differ by more than that.</summary>
    private static async Task<ReportRow> CostAsync(
        KvdCluster cluster, KeySpace keys, int rounds, CancellationToken cancellation)
    {
        await using ILoadTarget target = cluster.CreateTarget(ConnectionDesign.PerClient);
        await target.ConnectAsync(Clients, cancellation);
        string state = "enable";
        List<double>[] cpu = await Alternation.RunAsync<string, double>(
            ["enable", "disable"], MeasureAsync, rounds, TimeSpan.FromSeconds(0.4), Console.Error);
        double ratio = Statistics.Median(cpu[0].Zip(cpu[1], static (with, without) => with / without));
        return new ReportRow("CPU of a program's put, over no policy", ratio, null, null, "x", Goal.AtMost(1.02));

        async Task<double> MeasureAsync(string verb, TimeSpan time)
        {
            if (verb != state)
                await KeyHistoryPart.CommandAsync(cluster, cancellation, "history", state = verb, "--manual");
            LoadWindow window = await LoadWindow.MeasureAsync(
                cluster, target, keys, LoadOperation.StrongPut, Clients, time, cancellation);
            return window.Load.ServerUsPerOperation;
        }
    }
}
