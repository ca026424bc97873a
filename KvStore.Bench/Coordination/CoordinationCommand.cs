using System.CommandLine;
using KvStore.Bench.Cluster;
using KvStore.Bench.Emulation;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>`coordination`: watches and locks beside etcd's, and what many watchers and leases cost kvd.</summary>
internal sealed class CoordinationCommand
{
    private static readonly string[] Compared = [FleetRun.Sites, .. FleetRun.Parts];

    private readonly CommonOptions _common = new();
    private readonly Option<string[]> _parts =
        ClusterCommand.PartsOption([.. Compared, .. CoordinationRun.Parts], Compared);

    private readonly Option<string[]> _listeners = new("--listeners")
    {
        Description = "which of kvd's listeners; 'sites' always uses the etcd listener",
        AllowMultipleArgumentsPerToken = true,
        DefaultValueFactory = static _ => Target.Listeners,
    };

    private readonly Option<int?> _rounds = CommonOptions.Count("--rounds", "alternated rounds (3; with --quick, 1)");
    private readonly Option<bool> _keep = CommonOptions.Keep();
    private readonly Steps _steps = new();

    public static Command Create()
    {
        var own = new CoordinationCommand();
        var command = new Command("coordination", "measure watches and locks beside etcd; the part 'sites' needs root")
        {
            own._parts, own._listeners, own._rounds, own._keep,
        };
        own._listeners.AcceptOnlyFromAmong(Target.Listeners);
        own._common.AddTo(command, ["kvd", "etcd"]);
        own._common.Stores.AcceptOnlyFromAmong("kvd", "etcd");
        command.SetAction((arguments, cancellation) =>
            own.RunAsync(arguments, Sandbox.IsInside ? Sandbox.WatchFirstProcess(cancellation) : cancellation));
        return command;
    }

    /// <summary>The sandbox repeats the command, measures only `sites`, and saves its rows first.</summary>
    private async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        string[] parts = arguments.GetValue(_parts)!;
        bool startsSandbox = parts.Contains(FleetRun.Sites) && !Sandbox.IsInside;
        if (startsSandbox && await Sandbox.RunAsync(cancellation) is not 0 and int exitCode)
            return exitCode;
        var report = new FleetReport(new(arguments.GetValue(_common.Json), startsSandbox || arguments.GetValue(_keep)));
        bool isQuick = arguments.GetValue(_common.Quick);
        var fleet = new FleetRun(_common.Catalog(arguments), report, isQuick, cancellation);
        if (Sandbox.IsInside)
        {
            EmulatedNetwork network = await EmulatedNetwork.CreateAsync();
            foreach (string store in Turns(arguments))
                await fleet.RunSitesAsync(store, network, arguments.GetValue(_common.DataParent)!);
        }
        else
        {
            foreach (string store in parts.Intersect(FleetRun.Parts).Any() ? Turns(arguments) : [])
                await fleet.RunAsync(store, parts, arguments.GetValue(_listeners)!, _steps);
            var run = new CoordinationRun(_common.Catalog(arguments), arguments.GetValue(_common.Stores)!, isQuick);
            foreach (string part in parts.Intersect(CoordinationRun.Parts))
                await run.RunAsync(part, report, cancellation);
        }
        if (report.Compare().ToList() is [_, ..] rows)
            Console.WriteLine(GoalTable.Format(rows));
        return _steps.ExitCode;
    }

    private IEnumerable<string> Turns(ParseResult arguments)
    {
        IEnumerable<string> stores = arguments.GetValue(_common.Stores)!;
        int rounds = arguments.GetValue(_rounds) ?? (arguments.GetValue(_common.Quick) ? 1 : 3);
        return Enumerable.Range(0, rounds).SelectMany(round => round % 2 == 0 ? stores : stores.Reverse());
    }
}
