using System.ComponentModel;

namespace KvStore.Protocol.Health;

/// <summary>Parts of sentences.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Spoken
{
    /// <summary>"a, b and c".</summary>
    public static string And(IEnumerable<string> words) =>
        words.ToList() is { Count: > 2 } many ? $"{string.Join(", ", many[..^1])} and {many[^1]}" : string.Join(" and ", words);
}
