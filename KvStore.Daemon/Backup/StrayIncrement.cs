using System.Text.RegularExpressions;

namespace KvStore.Daemon.Backup;

/// <summary>An increment that no chain has, because a copy has given it another folder or another name.</summary>
/// <param name="Proper">Its time, and the path at which it would count.</param>
internal sealed partial record StrayIncrement(string Path, ChainFile Proper)
{
    private static readonly EnumerationOptions s_nearby = new() { RecurseSubdirectories = true, MaxRecursionDepth = 2 };

    /// <summary>
    /// Returns the oldest first. Second copies and checksum files of increments that count are no strays.
    /// </summary>
    public static StrayIncrement[] In(string directory, SnapshotChain[] chains)
    {
        var used = chains.SelectMany(chain => chain.Increments).Select(file => (file.Number, file.TimeMs)).ToHashSet();
        return
        [
            .. from path in Directory.EnumerateFiles(directory, "*", s_nearby)
               let named = ChainFile.Increment($"{Stem().Match(System.IO.Path.GetFileName(path)).Value}.increment")
               where named is not null && !used.Contains((named.Number, named.TimeMs)) && !IsInPlace(path)
               let chain = chains.LastOrDefault(chain => chain.BeganMs <= named.TimeMs)
               where chain is not null
               orderby named.TimeMs
               select new StrayIncrement(path, named with { Path = $"{chain.IncrementsPath}/{named.Path}" }),
        ];
    }

    /// <summary>Says what is wrong, and what to do.</summary>
    public static string Describe(IReadOnlyList<StrayIncrement> strays) =>
        $"increments with a wrong folder or name are not used ({strays.Count} in all). "
        + $"Move {strays[0].Path} to {strays[0].Proper.Path}{(strays.Count > 1 ? ", and the others likewise" : "")}";

    /// <summary>A subdirectory may have chains of its own.</summary>
    private static bool IsInPlace(string path) => ChainFile.Increment(path) is { } file
        && SnapshotChain.Of(file) is { } chain && File.Exists(chain.SnapshotPath);

    [GeneratedRegex(@"[0-9]{6,}-[0-9]{8}T[0-9]{6}\.[0-9]{3}Z(?!\.increment\.corrupt$)")]
    private static partial Regex Stem();
}
