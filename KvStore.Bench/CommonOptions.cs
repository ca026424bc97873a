using System.CommandLine;
using KvStore.Bench.Processes;
using KvStore.Bench.Reports;
using KvStore.Core.Ring;

namespace KvStore.Bench;

/// <summary>Options of every command that starts servers.</summary>
internal sealed class CommonOptions
{
    public Option<bool> Quick { get; } = new("--quick") { Description = "short runs: a check, not a measurement" };

    public Option<string?> Json { get; } = new("--json") { Description = "write the rows to this file, one JSON object per line" };

    public Option<string[]> Stores { get; } = new("--stores") { Description = "which stores, in this order", AllowMultipleArgumentsPerToken = true };

    /// <summary>/var/tmp, not /tmp: it is on a disk where /tmp is in memory.</summary>
    public Option<string> DataParent { get; } =
        new("--data-dir") { Description = "where to make the data directories", DefaultValueFactory = static _ => "/var/tmp" };

    private Option<int> FirstPort { get; } = new("--port") { Description = "first of sixty loopback ports to use", DefaultValueFactory = static _ => 17400 };

    public Option<int> Partitions { get; } =
        new("--partitions") { Description = "partitions of the kvd cluster", DefaultValueFactory = static _ => Topology.PartitionsFor(ServerCluster.Servers) };

    private Option<string?> Kvd { get; } = new("--kvd") { Description = "the kvd binary, with kvctl beside it (default: $KVD_BINARY, else out/kvd)" };

    /// <summary>An option that is at least 1 if it is given.</summary>
    public static Option<int?> Count(string name, string description)
    {
        var option = new Option<int?>(name) { Description = description };
        option.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out int count) && count < 1)
                result.AddError($"{name} must be at least 1");
        });
        return option;
    }

    public static Option<bool> Keep() =>
        new("--keep") { Description = "keep the rows of the --json file that this run does not measure" };

    public void AddTo(Command command, IReadOnlyList<string> defaultStores)
    {
        Stores.DefaultValueFactory = _ => [.. defaultStores];
        Stores.AcceptOnlyFromAmong([.. StoreCatalog.Names]);
        DataParent.Validators.Add(static result =>
        {
            if (DataDirectory.FileSystemOf(result.GetValueOrDefault<string>()) == "tmpfs")
                result.AddError("the data directory is in memory (tmpfs): durability cannot be measured there, choose another with --data-dir");
        });
        foreach (Option option in (Option[])[Quick, Json, Stores, DataParent, FirstPort, Partitions, Kvd])
            command.Options.Add(option);
    }

    /// <summary>Prints the rows, and writes them as JSON if that was asked for. Returns the exit code: 1 if a goal is missed.</summary>
    public int Report(ParseResult arguments, IReadOnlyList<ReportRow> rows)
    {
        Console.WriteLine(GoalTable.Format(rows));
        if (arguments.GetValue(Json) is { } path)
            JsonReport.Write(path, rows);
        return rows.Any(static row => row.Ok == false) ? 1 : 0;
    }

    public StoreCatalog Catalog(ParseResult arguments) => new(
        arguments.GetValue(DataParent)!, arguments.GetValue(FirstPort), arguments.GetValue(Partitions),
        arguments.GetValue(Kvd), arguments.GetValue(Quick));
}
