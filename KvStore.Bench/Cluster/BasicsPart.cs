using System.CommandLine;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>`basics`: idle cost, command-line tool, memory and restart with many records, and failover.</summary>
internal sealed class BasicsPart(CommonOptions common) : IClusterPart
{
    private const int ValueBytes = 256;

    private readonly Option<int?> _records = new("--records") { Description = "basics: how many records (default 1,000,000, with --quick 100,000)" };
    private readonly Option<int?> _failovers = new("--failovers") { Description = "basics: how often to kill a node (default 10, with --quick 2)" };

    public string Name => "basics";

    public IReadOnlyList<Option> Options => [_records, _failovers];

    public Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        bool quick = arguments.GetValue(common.Quick);
        var run = new ClusterRun(common.Catalog(arguments), Console.Error)
        {
            Keys = new KeySpace(arguments.GetValue(_records) ?? (quick ? 100_000 : 1_000_000), ValueBytes),
            Failovers = arguments.GetValue(_failovers) ?? (quick ? 2 : 10),
            IdleTime = TimeSpan.FromSeconds(quick ? 5 : 30),
            Partitions = arguments.GetValue(common.Partitions),
        };
        return run.RunAsync(arguments.GetValue(common.Stores)!, cancellation);
    }
}
