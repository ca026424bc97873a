namespace KvStore.Daemon.Reporting;

/// <summary>Explains a denied key that has lost or gained the braces of a hash tag.</summary>
internal static class BraceHint
{
    /// <summary>Returns null unless the key would have one of the prefixes with other braces.</summary>
    public static string? For(ReadOnlySpan<byte> key, IEnumerable<ReadOnlyMemory<byte>> prefixes)
    {
        foreach (var prefix in prefixes)
        {
            if (Respelled(key, prefix.Span) is not { } right) continue;
            var hint = $"Only the braces differ: write '{Shown(right)}', not '{Shown(key)}'";
            return right.Length > key.Length
                ? hint + ". To keep braces, give curl -g, and double them in a Python f-string"
                : hint;
        }

        return null;
    }

    private static byte[]? Respelled(ReadOnlySpan<byte> key, ReadOnlySpan<byte> prefix)
    {
        var braces = "{}"u8;
        if (!prefix.ContainsAnyExcept(braces)) return null;
        foreach (var letter in prefix)
        {
            key = key.TrimStart(braces);
            if (braces.Contains(letter)) continue;
            if (!key.StartsWith(letter)) return null;
            key = key[1..];
        }

        return [.. prefix, .. key];
    }

    private static string Shown(ReadOnlySpan<byte> key) =>
        EscapedText.Shortened(KeyText.Display(key));
}
