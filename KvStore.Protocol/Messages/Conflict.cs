using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Why a merged fast write lost. Such a write was detached, or was truncated from a primary's log.</summary>
internal enum ConflictReason : byte
{
    /// <summary>The write did not lose.</summary>
    None = 0,

    /// <summary>A primary accepted a write of the key that the loser's node had not seen.</summary>
    Superseded = 1,

    /// <summary>Another merged write of the key is newer.</summary>
    LaterWrite = 2,

    /// <summary>The write is older than the GC horizon: its node was away for so long that a tombstone of the key may have been dropped.</summary>
    BelowFloor = 3,

    /// <summary>The loser is a batch, and would have replaced more than 16 MiB of values that other cut-off nodes wrote.</summary>
    ReplacesTooMuch = 4,
}

/// <summary>A write that lost against another one of its key, as the conflict journal of its partition keeps it.</summary>
/// <remarks>
/// On the wire and in the journal: u8 reason, u8 1 = a deletion, u64 ticks and u16 node of the loser, u64 its expiry in ms since the Unix epoch (0 =
/// never), the winner's revision (none if the key is absent), key (u16 length), value (u32 length).
/// </remarks>
internal sealed record Conflict
{
    public required ConflictReason Reason { get; init; }

    /// <summary>The hybrid timestamp of the loser. With the node, it identifies the write.</summary>
    public required ulong Ticks { get; init; }

    public required ushort Node { get; init; }

    /// <summary>Whether the loser was a deletion.</summary>
    public bool IsDeletion { get; init; }

    public ulong ExpiresAtMs { get; init; }

    /// <summary>The winner's revision. None if the key was absent after the conflict, also if the winner was a deletion.</summary>
    public WireRevision Winner { get; init; }

    public required ReadOnlyMemory<byte> Key { get; init; }

    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>Whether the key is as the winner left it.</summary>
    public bool IsWinner(in ReadResult now) => now.Revision == Winner || (Winner.IsNone && !now.Found);

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        Write(ref writer);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static Conflict Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = WireReader.OpenAtEnd(bytes);
        return Read(ref reader);
    }

    internal void Write(ref WireWriter writer)
    {
        writer.UInt8((byte)Reason);
        writer.Bool(IsDeletion);
        writer.UInt64(Ticks);
        writer.UInt16(Node);
        writer.UInt64(ExpiresAtMs);
        Winner.Write(ref writer);
        writer.Bytes16(Key.Span);
        writer.Bytes32(Value.Span);
    }

    internal static Conflict Read(ref WireReader reader) => new()
    {
        Reason = (ConflictReason)reader.ReadUInt8(),
        IsDeletion = reader.ReadBool(),
        Ticks = reader.ReadUInt64(),
        Node = reader.ReadUInt16(),
        ExpiresAtMs = reader.ReadUInt64(),
        Winner = WireRevision.Read(ref reader),
        Key = reader.ReadBytes16().ToArray(),
        Value = reader.ReadBytes32().ToArray(),
    };
}
