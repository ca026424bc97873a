using System.CommandLine;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Hostile;

/// <summary>`hostile`: what ordinary clients notice of hostile ones.</summary>
internal static class HostileCommand
{
    private const int Keys = 10_000;
    private const int ValueBytes = 256;

    public static Command Create()
    {
        var common = new CommonOptions();
        var clients = new Option<string[]>("--clients")
        {
            Description = "which hostile clients, each alone; http stands for all that begin with it",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = static _ => [.. HostileCatalog.Names],
        };
        clients.AcceptOnlyFromAmong([.. HostileCatalog.Names]);
        Option<int?> rounds = CommonOptions.Count("--rounds", "measurements of each; the median counts (default 3, with --quick 1)");
        Option<int?> seconds = CommonOptions.Count("--seconds", "length of each (default 30, with --quick 5)");
        var command = new Command("hostile", "measure what ordinary clients notice of hostile ones") { clients, rounds, seconds };
        common.AddTo(command, ["kvd"]);
        command.SetAction(async (arguments, cancellation) =>
        {
            bool quick = arguments.GetValue(common.Quick);
            IReadOnlyList<IHostileClient> wanted = HostileCatalog.Named(arguments.GetValue(clients)!);
            await using var cluster = (KvdCluster)common.Catalog(arguments).Create("kvd", hasApi: wanted.Any(static client => client.IsHttp));
            await cluster.StartAsync(cancellation);
            var run = new HostileRun(cluster, new KeySpace(Keys, ValueBytes), Console.Error)
            {
                Rounds = arguments.GetValue(rounds) ?? (quick ? 1 : 3),
                Timing = new LoadTiming(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(arguments.GetValue(seconds) ?? (quick ? 5 : 30))),
            };
            return common.Report(arguments, await run.RunAsync(wanted, cancellation));
        });
        return command;
    }
}
