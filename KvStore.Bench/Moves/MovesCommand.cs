using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Moves;

/// <summary>`moves`: how fast data moves to a node that joins, and what clients notice of it.</summary>
internal static class MovesCommand
{
    private const string RateSetting = "KVD_REPLICATION__MOVE_RATE";
    private const int LoadKeys = 100_000;
    private const int LoadValueBytes = 256;
    private const int ValueBytes = 1024;

    public static Command Create()
    {
        var common = new CommonOptions();
        var what = new Argument<string>("WHAT")
        {
            Description = "rate: how fast a node gets its data, without a limit. latency: what clients notice, with the default limit",
        };
        what.AcceptOnlyFromAmong("rate", "latency");
        var megabytes =
            new Option<int?>("--megabytes") { Description = "data that a new node receives (default 3072 for rate, 1024 for latency; with --quick 256)" };
        var command = new Command("moves", "measure how data moves to new nodes") { what, megabytes };
        common.AddTo(command, ["kvd"]);
        command.SetAction(async (arguments, cancellation) =>
        {
            bool quick = arguments.GetValue(common.Quick);
            bool isRate = arguments.GetValue(what) == "rate";
            if (isRate)
                Environment.SetEnvironmentVariable(RateSetting, "1TiB");
            await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd");
            await cluster.StartAsync(cancellation);
            long share = (long)(arguments.GetValue(megabytes) ?? (quick ? 256 : isRate ? 3072 : 1024)) << 20;
            await FillAsync(cluster, share, cancellation);
            IReadOnlyList<ReportRow> rows = isRate
                ? await new JoinScenario(cluster, arguments.GetValue(common.DataParent)!, Console.Error).RunAsync(cancellation)
                : await new LatencyScenario(cluster, new KeySpace(LoadKeys, LoadValueBytes), Console.Error)
                {
                    Quiet = TimeSpan.FromSeconds(quick ? 3 : 10),
                    Moves = quick ? 2 : 3,
                }.RunAsync(cancellation);
            return common.Report(arguments, rows);
        });
        return command;
    }

    /// <summary>With three replicas on four nodes, each node holds three quarters of the data.</summary>
    private static async Task FillAsync(KvdCluster cluster, long share, CancellationToken cancellation)
    {
        long bytes = share * (ServerCluster.Servers + 1) / ServerCluster.Servers;
        Console.Error.WriteLine($"storing {bytes >> 20} MiB");
        await BulkFill.RunAsync(cluster, bytes, ValueBytes, cancellation);
        Console.Error.WriteLine("waiting until the nodes have sorted it");
        await cluster.RestAsync(cancellation);
    }
}
