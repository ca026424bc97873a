using System.CommandLine;
using System.Globalization;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Probes;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Peers;

/// <summary>`peers`: kvd beside etcd, Redis, Valkey and an earlier kvd, under the same closed-loop load.</summary>
internal sealed class PeersCommand
{
    private static readonly TimeSpan ProbeTime = TimeSpan.FromSeconds(0.5);

    private readonly CommonOptions _common = new();
    private readonly Option<int?> _rounds = CommonOptions.Count("--rounds", "alternations of all stores (default 7, with --quick 1)");
    private readonly Option<double?> _seconds = new("--seconds") { Description = "length of a window; half for one client (default 1, with --quick 0.3)" };
    private readonly Option<int?> _keys = CommonOptions.Count("--keys", "number of keys (default 100,000, with --quick 10,000)");
    private readonly Option<int?> _valueBytes = CommonOptions.Count("--value-size", "bytes per value (default 256)");
    private readonly Option<string?> _baseline = new("--baseline") { Description = "an earlier kvd binary to compare with, with its kvctl beside it" };

    private readonly Option<int[]> _clients = new("--clients")
    {
        Description = "closed-loop clients, each with its own connections",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => [1, 64, 256],
    };

    private readonly Option<string[]> _transports = new("--transports")
    {
        Description = "without TLS, with it, or both",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => ["plain", "tls"],
    };

    public static Command Create() => new PeersCommand().Build();

    private Command Build()
    {
        _transports.AcceptOnlyFromAmong("plain", "tls");
        var command = new Command("peers", "measure kvd, etcd, Redis and Valkey in alternation under the same load")
        {
            _rounds, _seconds, _clients, _transports, _keys, _valueBytes, _baseline,
        };
        _common.AddTo(command, ["kvd", "etcd", "redis", "valkey"]);
        command.Validators.Add(result =>
        {
            if (result.Errors.Any() || result.Children.Any(static child => child.Errors.Any()))
                return;
            if (result.GetValue(_seconds) is not (null or (>= 0.01 and <= 3600)))
                result.AddError("--seconds must be from 0.01 to 3600");
            if (result.GetValue(_clients)!.Any(static clients => clients < 1))
                result.AddError("--clients must be at least 1");
            if (result.GetValue(_common.Stores)!.Contains(KvdCluster.EtcdName) && result.GetValue(_transports)!.Contains("tls"))
                result.AddError($"{KvdCluster.EtcdName} is measured only without TLS: add --transports plain");
        });
        command.SetAction(RunAsync);
        return command;
    }

    private PeersOptions OptionsOf(ParseResult arguments)
    {
        bool quick = arguments.GetValue(_common.Quick);
        return new PeersOptions
        {
            Rounds = arguments.GetValue(_rounds) ?? (quick ? 1 : 7),
            Window = TimeSpan.FromSeconds(arguments.GetValue(_seconds) ?? (quick ? 0.3 : 1)),
            ClientCounts = arguments.GetValue(_clients)!,
            Stores = arguments.GetValue(_common.Stores)!,
            Keys = new KeySpace(arguments.GetValue(_keys) ?? (quick ? 10_000 : 100_000), arguments.GetValue(_valueBytes) ?? 256),
            Baseline = arguments.GetValue(_baseline) is { } path ? KvdBinary.Find(path) : null,
        };
    }

    private async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        (PeersOptions options, StoreCatalog stores) = (OptionsOf(arguments), _common.Catalog(arguments));
        PhysicalLimits limits = await PhysicalLimits.MeasureAsync(arguments.GetValue(_common.DataParent)!, ProbeTime);
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{options.Keys.Count} keys of 16 B, values of {options.Keys.Value.Length} B, closed loops, {options.Rounds} round(s) with windows of "
            + $"{options.Window.TotalSeconds:0.##} s; {Environment.ProcessorCount} cores carry servers and generator"));
        List<ReportRow> rows =
        [
            new("limit: fdatasync of 4 KiB, zero-filled file", null, null, limits.DataSyncUs, "us", null),
            new("limit: loopback TCP round trip", null, null, limits.RoundTripUs, "us", null),
        ];
        if (options.Baseline is { } baseline)
        {
            Spread start = await PeersRun.CompareToolStartAsync(stores.Kvd, baseline, cancellation);
            rows.Add(PeersReport.RatioRow("time: kvctl version / baseline", start, PeersGoals.ToolStart));
        }
        Console.WriteLine(GoalTable.Format(rows));
        foreach (bool isSecured in arguments.GetValue(_transports)!.Select(static transport => transport == "tls").Distinct())
        {
            var report = new PeersReport(await new PeersRun(options, stores, Console.Error).RunAsync(isSecured, cancellation), isSecured);
            report.Print(Console.Out);
            rows.AddRange(report.JsonRows());
            if (arguments.GetValue(_common.Json) is { } path)
                JsonReport.Write(path, rows);
        }
        return 0;
    }
}
