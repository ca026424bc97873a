namespace KvStore.Protocol.Wire;

/// <summary>The keys from <paramref name="Start"/> (inclusive) to <paramref name="End"/> (exclusive), in the order of their bytes.</summary>
internal readonly record struct KeyRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    public bool IsEmpty => Start.Span.SequenceCompareTo(End.Span) >= 0;

    /// <summary>Whether <see cref="Start"/> is its only key.</summary>
    public bool IsKey => End.Length == Start.Length + 1 && End.Span[^1] == 0 && End.Span.StartsWith(Start.Span);

    public static KeyRange OfKey(ReadOnlySpan<byte> key)
    {
        byte[] end = [.. key, 0];
        return new KeyRange(end.AsMemory(..^1), end);
    }

    /// <param name="prefix">It must have a byte below 255, because the range would have no end otherwise.</param>
    public static KeyRange OfPrefix(ReadOnlySpan<byte> prefix)
    {
        var end = prefix.TrimEnd(byte.MaxValue).ToArray();
        end[^1]++;
        return new KeyRange(prefix.ToArray(), end);
    }

    public bool Contains(ReadOnlySpan<byte> key) => Start.Span.SequenceCompareTo(key) <= 0 && key.SequenceCompareTo(End.Span) < 0;

    public bool Overlaps(in KeyRange other) => Start.Span.SequenceCompareTo(other.End.Span) < 0 && other.Start.Span.SequenceCompareTo(End.Span) < 0;

    /// <summary>Whether the range begins with a prefix, and all its keys have that prefix.</summary>
    public bool HasPrefix(ReadOnlySpan<byte> prefix) =>
        Start.Span.StartsWith(prefix) && (!prefix.ContainsAnyExcept(byte.MaxValue) || End.Span.SequenceCompareTo(OfPrefix(prefix).End.Span) <= 0);
}
