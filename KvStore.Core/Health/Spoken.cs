using System.Globalization;

namespace KvStore.Core.Health;

/// <summary>Parts of sentences.</summary>
internal static class Spoken
{
    /// <summary>"a, b and c".</summary>
    public static string And(IEnumerable<string> words) => Joined([.. words], " and ");

    /// <summary>"a, b or c".</summary>
    internal static string Or(IEnumerable<string> words) => Joined([.. words], " or ");

    /// <summary>Bytes in the largest binary unit that keeps at least one whole: `0 B`, `1.5 KiB`, `12.0 GiB`.</summary>
    internal static string Bytes(ulong bytes)
    {
        ReadOnlySpan<string> units = ["KiB", "MiB", "GiB", "TiB"];
        if (bytes < 1024) return $"{bytes} B";
        var value = bytes / 1024.0;
        var unit = 0;
        for (; value >= 1024 && unit < units.Length - 1; unit++) value /= 1024;
        return string.Create(CultureInfo.InvariantCulture, $"{value:F1} {units[unit]}");
    }

    private static string Joined(string[] words, string last) =>
        words.Length > 2 ? $"{string.Join(", ", words[..^1])}{last}{words[^1]}" : string.Join(last, words);
}
