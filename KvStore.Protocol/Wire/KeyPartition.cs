using System.IO.Hashing;
using System.Numerics;

namespace KvStore.Protocol.Wire;

/// <summary>Says which partition a key belongs to. This is part of the protocol, so that clients can ask the right node first.</summary>
internal static class KeyPartition
{
    /// <summary>
    /// The part of a key that decides the partition: the bytes between the first <c>{</c> and the next <c>}</c>. If there are none, it is the whole
    /// key.
    /// </summary>
    public static ReadOnlySpan<byte> TagOf(ReadOnlySpan<byte> key)
    {
        var open = key.IndexOf((byte)'{');
        if (open < 0) return key;
        var afterOpen = key[(open + 1)..];
        var length = afterOpen.IndexOf((byte)'}');
        return length > 0 ? afterOpen[..length] : key;
    }

    /// <summary>XXH3-64 (seed 0) of the hash tag.</summary>
    public static ulong HashOf(ReadOnlySpan<byte> key) => XxHash3.HashToUInt64(TagOf(key));

    /// <summary>The top log2(P) bits of the hash; <paramref name="partitionCount"/> is a power of two above 1.</summary>
    public static ushort Of(ReadOnlySpan<byte> key, int partitionCount) => (ushort)(HashOf(key) >> (64 - BitOperations.Log2((uint)partitionCount)));

    /// <summary>Whether a prefix has a whole hash tag, so that all its keys lie in one partition.</summary>
    internal static bool HasTag(ReadOnlySpan<byte> prefix) => TagOf(prefix).Length < prefix.Length;

    /// <summary>The ring position at which a partition begins: the smallest hash of its keys.</summary>
    public static ulong StartOf(int partition, int partitionCount) => (ulong)partition << (64 - BitOperations.Log2((uint)partitionCount));
}
