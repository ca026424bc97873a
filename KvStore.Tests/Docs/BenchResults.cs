using System.Text.Json.Nodes;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests.Docs;

/// <summary>The rows that one `bench --json` has written.</summary>
internal sealed class BenchResults(string text)
{
    private readonly JsonNode[] _rows = [.. text.Trim().Split('\n').Select(line => JsonNode.Parse(line)!)];

    /// <summary>For each file of results: its name, kvd's release, the machine, and the other stores' versions.</summary>
    public static string[][] Origins => [.. Read("origins.tsv").Trim().Split('\n').Select(line => line.Split('\t'))];

    public static string Folder => Path.Combine(SourceFiles.Root, "KvStore.Bench/Results");

    public IEnumerable<string> Names => _rows.Select(row => (string)row["name"]!);

    public static BenchResults Of(string run) => new(Read($"{run}.jsonl"));

    /// <summary>A field of the row with this name, or else of the only row whose name begins with it.</summary>
    public double Figure(string name, string field = "ours")
    {
        _rows.Where(row => (long?)row["errors"] > 0).ShouldBeEmpty("a run with failed requests is no measurement");
        var found = _rows.Where(row => ((string)row["name"]!).StartsWith(name, StringComparison.Ordinal));
        if (Names.Contains(name)) found = found.Where(row => (string?)row["name"] == name);
        return (double)found.ShouldHaveSingleItem(name)[field].ShouldNotBeNull($"{field} of {name}");
    }

    public string Unit(string name) => (string)_rows.Single(row => (string?)row["name"] == name)["unit"]!;

    private static string Read(string file) => File.ReadAllText(Path.Combine(Folder, file));
}
