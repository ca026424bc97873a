using System.CommandLine;
using KvStore.Bench.Cluster;
using KvStore.Bench.Emulation;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>`hardware`: the stores on emulated disks and links, in alternating rounds.</summary>
internal sealed class HardwareCommand
{
    private static readonly string[] Overload = ["overload"];
    private static readonly string[] OfSmallStore = ["latency", "round-trips", "bad-disk"];
    private static readonly string[] OfLargeStore = ["bulk", "snapshot", "cold", "sustained"];
    private static readonly string[] AllParts =
        [.. OfSmallStore, PreferredZonePart.Name, .. OfLargeStore, .. Overload];

    private readonly CommonOptions _common = new();
    private readonly Option<string[]> _parts = ClusterCommand.PartsOption(AllParts, AllParts);
    private readonly Option<int?> _rounds = CommonOptions.Count("--rounds", "alternated rounds (3; with --quick, 1)");

    private readonly Option<int?> _peerRounds =
        CommonOptions.Count("--peer-rounds", "fewer rounds for etcd and Redis in bulk, snapshot, sustained and overload");

    private readonly Option<bool> _keep = CommonOptions.Keep();

    private readonly Steps _steps = new();

    public static Command Create()
    {
        var own = new HardwareCommand();
        var command = new Command("hardware", "measure the stores on emulated disks and links; needs root")
        {
            own._parts, own._rounds, own._peerRounds, own._keep,
        };
        own._common.AddTo(command, ["kvd", "etcd", "redis"]);
        own._common.Stores.AcceptOnlyFromAmong("kvd", "etcd", "redis", KvdCluster.EtcdName);
        command.SetAction((arguments, cancellation) => Sandbox.IsInside
            ? own.RunAsync(arguments, Sandbox.WatchFirstProcess(cancellation))
            : Sandbox.RunAsync(cancellation));
        return command;
    }

    private async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        var report = new RoundsReport(arguments.GetValue(_common.Json), arguments.GetValue(_keep));
        EmulatedNetwork network = await EmulatedNetwork.CreateAsync();
        var run = new HardwareRun(network, _common.Catalog(arguments), arguments.GetValue(_common.DataParent)!, report)
        {
            IsQuick = arguments.GetValue(_common.Quick),
            Cancellation = cancellation,
        };
        await _steps.RunAsync("calibration", () => Calibration.RunAsync(run));
        if (_steps.ExitCode != 0)
            return _steps.ExitCode;
        for (int round = 1; round <= (arguments.GetValue(_rounds) ?? (run.IsQuick ? 1 : 3)); round++)
            await RunRoundAsync(run, arguments, round);
        Console.WriteLine(GoalTable.Format(report.Medians));
        return _steps.ExitCode;
    }

    private async Task RunRoundAsync(HardwareRun run, ParseResult arguments, int round)
    {
        IEnumerable<string> stores = arguments.GetValue(_common.Stores)!;
        await TakeTurnsAsync(OfSmallStore, (store, parts) => run.WithClusterAsync(store, async bed =>
        {
            if (parts.Contains("latency"))
                await LatencyPart.RunAsync(bed);
            if (parts.Contains("round-trips"))
                await RoundTripsPart.RunAsync(bed);

            // It comes last, because it moves primaries.
            if (parts.Contains("bad-disk"))
                await BadDiskPart.RunAsync(bed);
        }));
        await TakeTurnsAsync(
            [PreferredZonePart.Name], (store, _) => run.WithClusterAsync(store, PreferredZonePart.RunAsync));
        await TakeTurnsAsync(OfLargeStore, (store, parts) => BackgroundParts.RunAsync(run, store, parts));
        await TakeTurnsAsync(Overload, (store, _) => OverloadPart.RunAsync(run, store));

        async Task TakeTurnsAsync(string[] group, Func<string, string[], Task> measure)
        {
            foreach (string store in round % 2 == 1 ? stores : stores.Reverse())
            {
                run.Cancellation.ThrowIfCancellationRequested();
                string[] parts = [.. group.Intersect(arguments.GetValue(_parts)!).Where(part => Has(store, part))];
                if (parts.Length > 0)
                    await _steps.RunAsync(
                        $"round {round}, {store}: {string.Join(", ", parts)}", () => measure(store, parts));
            }
        }

        // Redis has neither deadlines nor refusals. It reads nothing from disk, and etcd maps its whole file.
        bool Has(string store, string part) => (store, part) switch
        {
            ("redis", "round-trips" or "overload") or (not "kvd", "cold" or PreferredZonePart.Name) => false,
            ("etcd" or "redis", _) when !OfSmallStore.Contains(part) => round <= (arguments.GetValue(_peerRounds) ?? round),
            _ => true,
        };
    }
}
