using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Explains why a batch cannot be atomic, with its own keys as the example.</summary>
internal static class CrossPartitionBatch
{
    private const int MaxShownBytes = 60;

    /// <summary>Returns the message for two keys of different partitions.</summary>
    public static string Message(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other)
    {
        var tag = KeyPartition.HasTag(one) ? KeyPartition.TagOf(one)
            : KeyPartition.HasTag(other) ? KeyPartition.TagOf(other)
            : FirstName(one) is { IsEmpty: false } name ? name
            : "app"u8;
        return $"the keys {Shown(one)} and {Shown(other)} lie in different partitions, and a batch is atomic only within one. "
            + $"Give all its keys one hash tag, as in {Shown(Tagged(one, tag))} and {Shown(Tagged(other, tag))}";
    }

    /// <summary>Returns the part before the first separator, or nothing if that cannot be a tag.</summary>
    private static ReadOnlySpan<byte> FirstName(ReadOnlySpan<byte> key) =>
        key.IndexOfAny("/:{}"u8) is > 0 and var end && key[end] is (byte)'/' or (byte)':' ? key[..end] : [];

    private static byte[] Tagged(ReadOnlySpan<byte> key, ReadOnlySpan<byte> tag) =>
        KeyPartition.HasTag(key) && KeyPartition.TagOf(key).SequenceEqual(tag) ? [.. key]
        : FirstName(key).SequenceEqual(tag) ? [.. "{"u8, .. tag, .. "}"u8, .. key[tag.Length..]]
        : [.. "{"u8, .. tag, .. "}/"u8, .. key];

    private static string Shown(ReadOnlySpan<byte> key) => $"'{Utf8Text.Excerpt(key, MaxShownBytes)}'";
}
