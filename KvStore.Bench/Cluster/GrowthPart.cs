using System.CommandLine;
using System.Globalization;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>`growth`: whether costs follow the work, and not the stored data. The figure of the smallest cluster stands in the column of the peer.</summary>
internal sealed class GrowthPart : IClusterPart
{
    public const int ValueBytes = 200;

    private const int MinRecords = 1_000;
    private const int MaxRecords = 100_000_000;

    /// <summary>With fewer records, a node has not yet filled its buffers, so its memory says nothing about growth.</summary>
    private const int RecordsThatFillBuffers = 2_000_000;

    private readonly CommonOptions _common;

    private readonly Option<int[]> _records = new("--growth-records")
    {
        Description = "growth: the records of each cluster (default 500000 5000000 20000000, with --quick 50000 500000)",
        AllowMultipleArgumentsPerToken = true,
    };

    public GrowthPart(CommonOptions common)
    {
        _common = common;
        _records.Validators.Add(static result =>
        {
            if (result.Tokens.Any(static token => int.TryParse(token.Value, out int records) && records is < MinRecords or > MaxRecords))
                result.AddError($"--growth-records must be between {MinRecords} and {MaxRecords}");
        });
    }

    public string Name => "growth";

    public IReadOnlyList<Option> Options => [_records];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        int[] sizes = arguments.GetValue(_records) is { Length: > 0 } chosen ? chosen
            : arguments.GetValue(_common.Quick) ? [50_000, 500_000] : [500_000, 5_000_000, 20_000_000];
        var all = new List<GrowthFigures>();
        foreach (int records in sizes.Distinct().Order())
        {
            Console.Error.WriteLine($"growth: {records} records");
            all.Add(await MeasureAsync(arguments, records, cancellation));
        }
        return
        [
            .. Rows(all, "all nodes killed, until healthy", static figures => figures.RestartSeconds, "s", Goal.AtMost(2)),
            .. Rows(all, "CPU of the first scan --limit 100", static figures => figures.FirstScanMs, "ms", null),
            .. Rows(all, "CPU of scan --limit 100", static figures => figures.ScanMs, "ms", Goal.AtMost(2)),
            .. Rows(all, "CPU of a snapshot, per record", static figures => figures.SnapshotUs, "us", Goal.AtMost(1.2)),
            .. Rows(all, "CPU of an import, per record", static figures => figures.ImportUs, "us", null),
            .. Rows(all, "the same without compaction", static figures => figures.ImportUs - figures.CompactionUs, "us", Goal.AtMost(1.2)),
            .. Rows(all, "write amplification", static figures => figures.WriteAmplification, "x", null),
            .. Rows(all, "time of a restore, per GB", static figures => figures.Restore.SecondsPerGigabyte, "s", Goal.AtMost(1.15)),
            .. Rows(all, "CPU of a restore, per record", static figures => figures.Restore.CpuUs, "us", null),
            .. Rows(all, "amplification of a restore", static figures => figures.Restore.WriteAmplification, "x", null),
            .. all.Where(static figures => figures.Records < RecordsThatFillBuffers).SelectMany(static figures => MemoryRows([figures])),
            .. MemoryRows(all.FindAll(static figures => figures.Records >= RecordsThatFillBuffers)),
        ];
    }

    private async Task<GrowthFigures> MeasureAsync(ParseResult arguments, int records, CancellationToken cancellation)
    {
        string file = Path.Combine(arguments.GetValue(_common.DataParent)!, $"kvd-bench-{Environment.ProcessId}.snapshot");
        try
        {
            GrowthFigures figures;
            await using (var source = (KvdCluster)_common.Catalog(arguments).Create("kvd"))
            {
                await source.StartAsync(cancellation);
                figures = await new GrowthScenario(source, new KeySpace(records, ValueBytes)).RunAsync(file, cancellation);
            }

            await using var target = (KvdCluster)_common.Catalog(arguments).Create("kvd");
            await target.StartAsync(cancellation);
            return figures with { Restore = await RestoreScenario.RunAsync(target, file, records, cancellation) };
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static IEnumerable<ReportRow> MemoryRows(List<GrowthFigures> all) =>
        Rows(all, "RSS of a node", static figures => figures.MemoryMegabytes, "MB", Goal.AtMost(1.2));

    private static IEnumerable<ReportRow> Rows(List<GrowthFigures> all, string what, Func<GrowthFigures, double> figure, string unit, Goal? goal) =>
        all.Select((figures, i) => new ReportRow(
            string.Create(CultureInfo.InvariantCulture, $"{what}, {figures.Records:N0} records"), figure(figures), i == 0 ? null : figure(all[0]), null, unit,
            i == 0 ? null : goal));
}
