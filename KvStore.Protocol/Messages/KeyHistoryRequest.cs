using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Which keys a <see cref="KeyHistoryRequest"/> asks for.</summary>
internal enum HistoryScope : byte
{
    /// <summary>The key itself, also if it has not changed.</summary>
    Key = 0,

    /// <summary>The keys with the prefix that have changed.</summary>
    Prefix = 1,

    /// <summary>Those of them whose last change is a deletion. Each has only that change.</summary>
    Deleted = 2,

    /// <summary>No keys, only the policies.</summary>
    Policies = 3,

    /// <summary>One change of the key, with its large value. None if the history has not kept that.</summary>
    LargeValue = 4,
}

/// <summary>
/// Asks the primary of a partition for a page of key histories.
/// <code>u16 partition, u8 scope, u8 flags, u64 since, bytes16 key or prefix, bytes16 cursor, [u64 index]</code>
/// </summary>
internal sealed record KeyHistoryRequest(HistoryScope Scope, ReadOnlyMemory<byte> Prefix)
{
    private const byte OmitsValuesFlag = 1;
    private const byte ManualFlag = 2;
    private const byte InheritedFlag = 4;

    public ushort Partition { get; init; }

    /// <summary>Whether the caller knows that a manual history has gaps. For others, that policy does not exist.</summary>
    public bool IncludesManual { get; init; }

    /// <summary>Whether the caller knows that a policy inherits manual histories, which may end with a gap.</summary>
    public bool IncludesInherited { get; init; }

    public bool OmitsValues { get; init; }

    /// <summary>Whether the reply may have values.</summary>
    public bool HasValues => Scope == HistoryScope.LargeValue || (Scope != HistoryScope.Policies && !OmitsValues);

    /// <summary>Each history has the changes after this time, and the last one before them.</summary>
    public long SinceMs { get; init; }

    /// <summary>Empty, or <see cref="KeyHistoryReply.Next"/> of the page before.</summary>
    public ReadOnlyMemory<byte> Cursor { get; init; }

    /// <summary>With <see cref="HistoryScope.LargeValue"/>: the index in the revision of the wanted change.</summary>
    public ulong Index { get; init; }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt16(Partition);
        writer.UInt8((byte)Scope);
        writer.UInt8((byte)((OmitsValues ? OmitsValuesFlag : 0) | (IncludesManual ? ManualFlag : 0)
            | (IncludesInherited ? InheritedFlag : 0)));
        writer.UInt64((ulong)SinceMs);
        writer.Bytes16(Prefix.Span);
        writer.Bytes16(Cursor.Span);
        if (Scope == HistoryScope.LargeValue) writer.UInt64(Index);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static KeyHistoryRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var partition = reader.ReadUInt16();
        var scope = (HistoryScope)reader.ReadUInt8();
        var flags = reader.ReadFlags(OmitsValuesFlag | ManualFlag | InheritedFlag);
        var sinceMs = (long)reader.ReadUInt64();
        var prefix = reader.ReadBytes16().ToArray();
        var cursor = reader.ReadBytes16().ToArray();
        var index = scope == HistoryScope.LargeValue ? reader.ReadUInt64() : 0;
        reader.End();
        if (scope > HistoryScope.LargeValue || Math.Max(prefix.Length, cursor.Length) > Limits.KeyBytes)
            throw new WireException(WireError.Malformed, "the scope is unknown, or the key or the cursor is too long");
        return new KeyHistoryRequest(scope, prefix)
        {
            Partition = partition,
            OmitsValues = (flags & OmitsValuesFlag) != 0,
            IncludesManual = (flags & ManualFlag) != 0,
            IncludesInherited = (flags & InheritedFlag) != 0,
            SinceMs = sinceMs,
            Cursor = cursor,
            Index = index,
        };
    }
}

/// <summary>About how much the key histories of a partition can grow before they lose their oldest changes.</summary>
/// <param name="Bytes">By any changes.</param>
/// <param name="ReturningBytes">By values that return to their keys, as in a rollback.</param>
internal readonly record struct HistoryRoom(long Bytes, long ReturningBytes);

/// <summary>
/// A page of key histories.
/// <code>policies, u64 bytes, bytes16 next, list of histories, u64 clock, u64 and u64 room, two u64 sizes</code>
/// </summary>
/// <param name="Policies">Those of the partition that apply to the key or the prefix.</param>
/// <param name="Bytes">The size of all key histories in the partition. 0 unless the prefix is empty.</param>
/// <param name="Next">The cursor of the next page. Empty after the last one.</param>
internal sealed record KeyHistoryReply(HistoryPolicies Policies, ulong Bytes, ReadOnlyMemory<byte> Next, IReadOnlyList<KeyHistory> Keys)
{
    public const int MaxKeys = 5_000;

    /// <summary>What the cluster's clock shows. Unlike the log time, it can go back.</summary>
    public long ClockMs { get; init; }

    /// <summary>
    /// How much the histories can still grow. With <see cref="HistoryScope.Policies"/>, it is how much the
    /// policy of the prefix may keep on the whole node.
    /// </summary>
    public HistoryRoom Room { get; init; }

    /// <summary>With <see cref="HistoryScope.Policies"/>: the part of that room which other partitions hold.</summary>
    public long OthersBytes { get; init; }

    /// <summary>
    /// With <see cref="HistoryScope.Policies"/>: how many bytes of large values the node keeps of one command. 0 below
    /// feature level 8.
    /// </summary>
    public long LargeBytes { get; init; }

    /// <summary>The size up to which the history keeps a value that is replaced now.</summary>
    public int LargestValue => (int)Math.Clamp(LargeBytes, RecordedChange.MaxValueBytes, Limits.ValueBytes);

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        Policies.Encode(ref writer);
        writer.UInt64(Bytes);
        writer.Bytes16(Next.Span);
        writer.List(Keys, KeyHistory.Encode);
        writer.UInt64((ulong)ClockMs);
        writer.UInt64((ulong)Room.Bytes);
        writer.UInt64((ulong)Room.ReturningBytes);
        writer.UInt64((ulong)OthersBytes);
        writer.UInt64((ulong)LargeBytes);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static KeyHistoryReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new KeyHistoryReply(
            HistoryPolicies.Decode(ref reader), reader.ReadUInt64(), reader.ReadBytes16().ToArray(),
            reader.ReadList(KeyHistory.Decode, MaxKeys))
        {
            ClockMs = (long)reader.ReadUInt64(),
            Room = new HistoryRoom((long)reader.ReadUInt64(), (long)reader.ReadUInt64()),
            OthersBytes = (long)reader.ReadUInt64(),
            LargeBytes = (long)reader.ReadUInt64(),
        };
    }
}
