using System.ComponentModel;
using System.Globalization;

namespace KvStore.Protocol.Health;

/// <summary>Parts of sentences.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Spoken
{
    /// <summary>"a, b and c".</summary>
    public static string And(IEnumerable<string> words) =>
        words.ToList() is { Count: > 2 } many ? $"{string.Join(", ", many[..^1])} and {many[^1]}" : string.Join(" and ", words);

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
}
