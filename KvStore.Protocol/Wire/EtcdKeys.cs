namespace KvStore.Protocol.Wire;

/// <summary>The keys that etcd's clients see. They are stored behind one hash tag, so they share a partition, and only they have a history.</summary>
internal static class EtcdKeys
{
    public static ReadOnlySpan<byte> Prefix => "{etcd}"u8;

    /// <summary>The prefix itself is no such key, because etcd has no empty key.</summary>
    public static KeyRange All { get; } = KeyRange.OfPrefix(Prefix) with { Start = (byte[])[.. Prefix, 0] };

    public static bool Contains(ReadOnlySpan<byte> key) => key.Length > Prefix.Length && key.StartsWith(Prefix);

    /// <summary>Returns the stored keys of a range in etcd's notation: an empty end means one key, and a zero byte means all later keys.</summary>
    public static KeyRange RangeOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end = default) =>
        end.IsEmpty ? KeyRange.OfKey(Stored(key)) : new KeyRange(Stored(key), end is [0] ? All.End : Stored(end));

    /// <summary>A bound that is longer than any key is cut behind that length, which changes no comparison with a key.</summary>
    private static byte[] Stored(ReadOnlySpan<byte> key) => [.. Prefix, .. key[..Math.Min(key.Length, Limits.KeyBytes + 1 - Prefix.Length)]];
}
