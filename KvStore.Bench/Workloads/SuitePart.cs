using System.CommandLine;
using System.Text.RegularExpressions;
using KvStore.Bench.Cluster;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Workloads;

/// <summary>Measures a suite on new clusters: one workload after the other, each in alternation on all stores.</summary>
/// <param name="suiteOf">Takes the number by which the amounts of data are divided.</param>
internal sealed partial class SuitePart(string name, Func<int, Suite> suiteOf, CommonOptions common, Option<string?> baseline, Option<int?> rounds)
    : IClusterPart
{
    public string Name => name;

    public IReadOnlyList<Option> Options => [baseline, rounds];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool quick = arguments.GetValue(common.Quick);
        (Suite suite, StoreCatalog stores) = (suiteOf(quick ? 100 : 1), common.Catalog(arguments));
        await using var clusters = new ClusterSet { stores.CreateWithListener(slot: 0) };
        clusters.AddRange(suite.Peers.Intersect(arguments.GetValue(common.Stores)!).Select(peer => stores.Create(peer)));
        if (arguments.GetValue(baseline) is { } path)
            clusters.Add(stores.CreateWithListener(slot: 3, KvdBinary.Find(path)));
        await Task.WhenAll(clusters.Select(cluster => cluster.StartAsync(cancellation)));
        var titles = new Dictionary<ServerCluster, string>();
        foreach (ServerCluster cluster in clusters)
        {
            titles[cluster] = await TitleOfAsync(cluster, cancellation);
            Console.Error.WriteLine($"{name}: filling {titles[cluster]}");
            await WorkloadClients.RunOnceAsync(cluster, suite.Workloads[0] with { Operation = suite.Fill }, cancellation);
        }

        if (!quick)
            await Task.WhenAll(clusters.Select(cluster => cluster.RestAfterLoadAsync(cancellation)));
        var rows = new List<ReportRow>();
        foreach (Workload workload in suite.Workloads)
        {
            if (!quick)
                await Task.WhenAll(clusters.Select(cluster => cluster.RestAsync(cancellation)));
            WorkloadClients[] all =
            [
                .. from cluster in clusters
                   where cluster.Name != workload.Without
                   from variant in workload.Variants.Prepend(workload)
                   select new WorkloadClients(cluster, variant, cancellation),
            ];
            try
            {
                Console.Error.Write($"{workload.Name}, round");
                (int count, TimeSpan window) = (arguments.GetValue(rounds) ?? (quick ? 1 : 5), TimeSpan.FromSeconds(quick ? 0.05 : 0.4));
                List<double>[] figures = await Alternation.RunAsync(all, static (clients, time) => clients.MeasureAsync(time), count, window, Console.Error);
                rows.AddRange(RowsOf([.. all.Zip(figures, (clients, us) => new Cell(clients.Workload, clients.Cluster.Name, titles[clients.Cluster], us))]));
            }
            finally
            {
                foreach (WorkloadClients clients in all)
                    await clients.DisposeAsync();
            }
        }
        return rows;
    }

    /// <summary>Compares kvd with each other store, and each variant with its workload. The first cell is kvd's of that workload.</summary>
    private static IEnumerable<ReportRow> RowsOf(Cell[] cells)
    {
        if (cells is [var only])
            yield return new ReportRow(only.Workload.Name, Statistics.Median(only.Us), null, null, "us", null);
        foreach (Cell cell in cells)
        {
            Cell ours = cells.First(other => other.Workload == cell.Workload), plain = cells.First(other => other.Store == cell.Store);
            if (cell != ours)
                yield return Row($"{cell.Workload.Name}, over {cell.Title}", ours, cell);
            if (cell != plain)
                yield return Row($"{cell.Title}: {cell.Workload.Name}, over {plain.Workload.Name}", cell, plain);
        }
    }

    private static ReportRow Row(string name, Cell ours, Cell other)
    {
        Goal? goal = ours.Store == "kvd" && ours.Workload.Goal is (var store, var most) && store == other.Store ? Goal.AtMost(most) : null;
        var ratios = Spread.OfRatios(ours.Us, other.Us);
        return new ReportRow(name, Statistics.Median(ours.Us), Statistics.Median(other.Us), null, "us", goal)
        {
            Details = new Dictionary<string, object> { ["min"] = ratios.Min, ["max"] = ratios.Max, ["clients"] = ours.Workload.Clients },
        };
    }

    private static async Task<string> TitleOfAsync(ServerCluster cluster, CancellationToken cancellation)
    {
        if (cluster is KvdCluster)
            return cluster.Name;
        (string title, string program) = cluster.Name == "etcd" ? ("etcd", "etcd") : ("Redis", "redis-server");
        return $"{title} {Version().Match((await CommandRun.RunAsync(program, ["--version"], cancellation)).Output)}";
    }

    [GeneratedRegex(@"\d+\.\d+\.\d+")]
    private static partial Regex Version();

    /// <summary>The figure of each round, for one workload on one store.</summary>
    private sealed record Cell(Workload Workload, string Store, string Title, List<double> Us);
}
