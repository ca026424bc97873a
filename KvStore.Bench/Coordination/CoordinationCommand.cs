using System.CommandLine;
using System.Diagnostics;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Coordination;

/// <summary>`coordination`: watches and locks beside etcd's, and what many watchers and leases cost kvd.</summary>
internal static class CoordinationCommand
{
    public static Command Create()
    {
        var common = new CommonOptions();
        Option<int?> rounds = CommonOptions.Count("--rounds", "alternations of the stores in 'watch' and 'locks' (default 2, with --quick 1)");
        var parts = new Option<string[]>("--parts")
        {
            Description = "what to measure; only the first three have figures of etcd",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = static _ => [.. CoordinationRun.Parts],
        };
        parts.AcceptOnlyFromAmong([.. CoordinationRun.Parts]);
        var command = new Command("coordination", "measure watches and locks beside etcd, and the cost of many watchers and leases") { parts, rounds };
        common.AddTo(command, ["kvd", "etcd"]);
        common.Stores.AcceptOnlyFromAmong("kvd", "etcd");
        command.SetAction(async (arguments, cancellation) =>
        {
            bool quick = arguments.GetValue(common.Quick);
            var run = new CoordinationRun(common.Catalog(arguments), arguments.GetValue(common.Stores)!, arguments.GetValue(rounds) ?? (quick ? 1 : 2), quick);
            var rows = new List<ReportRow>();
            foreach (string part in arguments.GetValue(parts)!)
            {
                var clock = Stopwatch.StartNew();
                IReadOnlyList<ReportRow> measured = await run.RunAsync(part, cancellation);
                Console.WriteLine($"{part} ({clock.Elapsed.TotalSeconds:0} s)\n{GoalTable.Format(measured)}");
                rows.AddRange(measured);
                if (arguments.GetValue(common.Json) is { } path)
                    JsonReport.Write(path, rows);
            }
            return 0;
        });
        return command;
    }
}
