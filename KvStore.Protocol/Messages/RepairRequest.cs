using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>How far the comparison of a partition's replicas is.</summary>
public enum RepairState : byte
{
    /// <summary>They are equal, and every one was read without damage.</summary>
    Equal = 1,

    /// <summary>They are being read.</summary>
    Reading = 2,

    /// <summary>Others come first.</summary>
    Waiting = 3,

    /// <summary>A replica is away, or is being moved.</summary>
    Incomplete = 4,

    /// <summary>A replica is damaged or differs from the others, and is being replaced.</summary>
    Replacing = 5,

    /// <summary>They differ, and no majority of them is equal.</summary>
    NoMajority = 6,
}

/// <summary>
/// Asks a node to compare the replicas of the partitions that it leads, and how far that is. Repeat it until all are equal.
/// <code>
/// u64 ms: what was compared within this time need not be compared again, u16 node: only partitions with a replica there (0 all)
/// </code>
/// </summary>
public readonly record struct RepairRequest(ulong WithinMs, ushort Node)
{
    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(WithinMs);
        writer.UInt16(Node);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static RepairRequest Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var request = new RepairRequest(reader.ReadUInt64(), reader.ReadUInt16());
        reader.End();
        return request;
    }
}

/// <summary>
/// The answer: a list of partitions that the node leads, each: u16 partition, u8 <see cref="RepairState"/>. Then a list of events on the node itself, each:
/// u8 <see cref="RepairEventKind"/>, u16 partition, string file, u64 age in ms.
/// </summary>
public sealed record RepairReply(IReadOnlyList<PartitionRepair> Partitions)
{
    /// <summary>What the answering node has found or replaced on its own disk within the requested time. Empty from a node of an older release.</summary>
    public IReadOnlyList<RepairEvent> Events { get; init; } = [];

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Partitions, static (ref WireWriter element, PartitionRepair partition) =>
        {
            element.UInt16(partition.Partition);
            element.UInt8((byte)partition.State);
        });
        writer.List(Events, static (ref WireWriter element, RepairEvent seen) =>
        {
            element.UInt8((byte)seen.Kind);
            element.UInt16(seen.Partition);
            element.String(seen.File);
            element.UInt64(seen.AgeMs);
        });
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    public static RepairReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var partitions = reader.ReadList(
            static (ref WireReader element) => new PartitionRepair(element.ReadUInt16(), (RepairState)element.ReadUInt8()), Limits.MaxPartitions);
        var events = reader.ReadList(
            static (ref WireReader element) =>
                new RepairEvent((RepairEventKind)element.ReadUInt8(), element.ReadUInt16(), element.ReadString(), element.ReadUInt64()),
            ushort.MaxValue);
        return new RepairReply(partitions) { Events = events };
    }
}

/// <summary>How far one partition is.</summary>
public readonly record struct PartitionRepair(ushort Partition, RepairState State);

/// <summary>What a node has found or replaced on its own disk.</summary>
public enum RepairEventKind : byte
{
    /// <summary>It has found corruption in a table. It rewrites the file as soon as no replica lacks a record because of it.</summary>
    CorruptFile = 1,

    /// <summary>A snapshot of the primary has replaced a replica with corrupt records.</summary>
    ReplacedCorrupt = 2,

    /// <summary>A snapshot of the primary has replaced a replica that differed from the majority.</summary>
    ReplacedDivergent = 3,
}

/// <summary>One thing that a node has found or replaced.</summary>
/// <param name="Kind">What happened.</param>
/// <param name="Partition">Of a replaced replica, else 0.</param>
/// <param name="File">The path of a corrupt file, else empty.</param>
/// <param name="AgeMs">How many milliseconds ago it happened last.</param>
public readonly record struct RepairEvent(RepairEventKind Kind, ushort Partition, string File, ulong AgeMs);
