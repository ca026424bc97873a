using System.Buffers.Binary;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// Which detached write a Merge entry brings into the log. A detached write is a fast one that a node acknowledged, but that is not in the log that
/// counts.
/// </summary>
/// <param name="Node">Acknowledged it.</param>
/// <param name="Time">Hybrid clock ticks. With the node, they name the write for ever.</param>
/// <param name="Seen">The last entry of the partition's log that the write's author may have known.</param>
/// <remarks>Layout, behind the <see cref="EntryHeader"/>: u16 node, u64 time, u64 seen. Then the operations follow as in a Write.</remarks>
public readonly record struct MergeHead(NodeId Node, ulong Time, LogIndex Seen)
{
    /// <summary>Where it ends in the payload.</summary>
    public const int End = EntryHeader.Size + 18;

    /// <summary>Where the operations begin in the payload.</summary>
    public const int OperationsAt = End + sizeof(ushort);

    public HybridTimestamp Timestamp => new(Time, Node);

    /// <param name="payload">Of a Merge entry.</param>
    public static MergeHead Read(ReadOnlySpan<byte> payload) => new(
        new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(payload[EntryHeader.Size..])),
        BinaryPrimitives.ReadUInt64LittleEndian(payload[(EntryHeader.Size + 2)..]),
        new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(payload[(EntryHeader.Size + 10)..])));

    public void Write(Span<byte> payload)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(payload[EntryHeader.Size..], Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[(EntryHeader.Size + 2)..], Time);
        BinaryPrimitives.WriteUInt64LittleEndian(payload[(EntryHeader.Size + 10)..], Seen.Value);
    }
}
