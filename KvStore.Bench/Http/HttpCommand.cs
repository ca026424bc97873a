using System.CommandLine;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Http;

/// <summary>`http`: the HTTP API beside etcd's JSON gateway, under wrk.</summary>
internal static class HttpCommand
{
    private const int Keys = 10_000;
    private const int ValueBytes = 256;

    public static Command Create()
    {
        var common = new CommonOptions();
        Option<int?> rounds = CommonOptions.Count("--rounds", "alternations of the stores; the median counts (default 3, with --quick 1)");
        Option<int?> seconds = CommonOptions.Count("--seconds", "length of each measurement (default 5, with --quick 1)");
        var command = new Command("http", "measure the HTTP API beside etcd's JSON gateway, with wrk") { rounds, seconds };
        common.AddTo(command, ["kvd", "etcd"]);
        common.Stores.AcceptOnlyFromAmong("kvd", "etcd");
        command.SetAction(async (arguments, cancellation) =>
        {
            bool quick = arguments.GetValue(common.Quick);
            var run = new HttpRun(common.Catalog(arguments), new KeySpace(Keys, ValueBytes), Console.Error)
            {
                Rounds = arguments.GetValue(rounds) ?? (quick ? 1 : 3),
                Seconds = arguments.GetValue(seconds) ?? (quick ? 1 : 5),
            };
            return common.Report(arguments, await run.RunAsync(arguments.GetValue(common.Stores)!, cancellation));
        });
        return command;
    }
}
