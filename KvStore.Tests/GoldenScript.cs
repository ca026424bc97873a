using System.Text;
using KvStore.Tests.Tidy;
using Shouldly;

namespace KvStore.Tests;

/// <summary>
/// A golden script (after etcd-io/raft, testdata): each command is followed by `----` and everything that happened because of it. Blocks are separated
/// by empty lines; lines with `#` are kept as they are. KVD_REWRITE_GOLDEN=1 writes what is found instead of comparing.
/// </summary>
internal static class GoldenScript
{
    /// <summary>The names of the scripts in a folder of Golden.</summary>
    public static IEnumerable<string> In(string folder) =>
        Directory.EnumerateFiles(PathOf(folder), "*.txt").Select(path => Path.GetFileNameWithoutExtension(path)).Order(StringComparer.Ordinal);

    /// <param name="begin">Starts a new run, and returns what runs one command and tells what happened.</param>
    public static void Check(string folder, string name, Func<Func<string, string>> begin)
    {
        var path = Path.Combine(PathOf(folder), name + ".txt");
        var expected = File.ReadAllText(path);
        var actual = Replay(expected, begin());
        if (Environment.GetEnvironmentVariable("KVD_REWRITE_GOLDEN") == "1") File.WriteAllText(path, actual);
        else actual.ShouldBe(expected);
    }

    private static string PathOf(string folder) => Path.Combine(SourceFiles.Root, "KvStore.Tests/Golden", folder);

    private static string Replay(string text, Func<string, string> run)
    {
        var result = new StringBuilder();
        foreach (var block in text.Split("\n\n", StringSplitOptions.RemoveEmptyEntries))
        {
            var lines = block.Split('\n', StringSplitOptions.RemoveEmptyEntries).TakeWhile(line => line != "----").ToArray();
            if (result.Length > 0) result.Append('\n');
            foreach (var line in lines) result.Append(line).Append('\n');
            foreach (var command in lines.Where(line => !line.StartsWith('#')).TakeLast(1)) result.Append("----\n").Append(run(command));
        }

        return result.ToString();
    }
}
