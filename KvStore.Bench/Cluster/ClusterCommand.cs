using System.CommandLine;
using System.Diagnostics;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Cluster;

/// <summary>`cluster`: figures of whole clusters, in parts that can run alone.</summary>
internal static class ClusterCommand
{
    public static Command Create()
    {
        var common = new CommonOptions();
        IClusterPart[] all =
        [
            new BasicsPart(common),
            new SizesPart(common),
            new HandshakesPart(common),
            new GrowthPart(common),
            new MemoryLimitPart(common),
            new HistoryPart(common),
            new KeyHistoryPart(common),
            new ManualHistoryPart(common),
            new UndoPart(common),
        ];
        var command = new Command("cluster", "measure whole clusters");
        common.AddTo(command, ["kvd"]);
        return WithParts(command, common, all, []);
    }

    public static Option<string[]> PartsOption(string[] all, string[] byDefault)
    {
        var parts = new Option<string[]>("--parts")
        {
            Description = "what to measure",
            AllowMultipleArgumentsPerToken = true,
            DefaultValueFactory = _ => byDefault,
        };
        parts.AcceptOnlyFromAmong(all);
        return parts;
    }

    /// <summary>Makes a command run the parts that `--parts` selects, one after the other.</summary>
    /// <param name="onRequest">The parts that run only when they are named.</param>
    public static Command WithParts(Command command, CommonOptions common, IClusterPart[] byDefault, IClusterPart[] onRequest)
    {
        IClusterPart[] all = [.. byDefault, .. onRequest];
        Option<string[]> parts =
            PartsOption([.. all.Select(static part => part.Name)], [.. byDefault.Select(static part => part.Name)]);
        command.Options.Add(parts);
        foreach (Option option in all.SelectMany(static part => part.Options).Distinct())
            command.Options.Add(option);
        command.SetAction(async (arguments, cancellation) =>
        {
            var rows = new List<ReportRow>();
            foreach (string name in arguments.GetValue(parts)!)
            {
                var clock = Stopwatch.StartNew();
                IReadOnlyList<ReportRow> measured = await all.Single(part => part.Name == name).RunAsync(arguments, cancellation);
                Console.WriteLine($"{name} ({clock.Elapsed.TotalSeconds:0} s)\n{GoalTable.Format(measured)}");
                rows.AddRange(measured);
                if (arguments.GetValue(common.Json) is { } path)
                    JsonReport.Write(path, rows);
            }
            return 0;
        });
        return command;
    }
}
