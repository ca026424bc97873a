using System.Buffers.Binary;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>Identifies the detached write that a Merge entry brings into the log.</summary>
/// <param name="Node">The node that acknowledged the write.</param>
/// <param name="Time">Hybrid clock ticks. Node and time together identify the write.</param>
/// <param name="Seen">The last entry of the partition's log that the write's author may have known.</param>
/// <remarks>Layout, behind the <see cref="EntryHeader"/>: u16 node, u64 time, u64 seen. Then the operations follow as in a Write.</remarks>
internal readonly record struct MergeHead(NodeId Node, ulong Time, LogIndex Seen)
{
    /// <summary>The offset in the payload at which this head ends.</summary>
    public const int End = EntryHeader.Size + 18;

    /// <summary>Where the operations begin in the payload.</summary>
    public const int OperationsAt = End + sizeof(ushort);

    public HybridTimestamp Timestamp => new(Time, Node);

    /// <param name="payload">A Merge entry.</param>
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
