using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The progress of the scrub of one partition, which reads and compares its replicas.</summary>
internal enum RepairState : byte
{
    /// <summary>The replicas are equal, and none has corruption.</summary>
    Equal = 1,

    /// <summary>The replicas are being read.</summary>
    Reading = 2,

    /// <summary>Other partitions come first.</summary>
    Waiting = 3,

    /// <summary>A replica is down, or is being moved.</summary>
    Incomplete = 4,

    /// <summary>A replica is corrupt or differs from the others, and is being replaced.</summary>
    Replacing = 5,

    /// <summary>The replicas differ, and no majority of them agrees.</summary>
    NoMajority = 6,
}

/// <summary>
/// Asks a node to scrub the partitions that it leads, and for the progress. Repeat it until all replicas are equal.
/// <code>
/// u64 ms: what was compared within this time need not be compared again, u16 node: only partitions with a replica there (0 all)
/// </code>
/// </summary>
internal readonly record struct RepairRequest(ulong WithinMs, ushort Node)
{
    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(WithinMs);
        writer.UInt16(Node);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static RepairRequest Decode(ReadOnlySpan<byte> body)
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
internal sealed record RepairReply(IReadOnlyList<PartitionRepair> Partitions)
{
    /// <summary>What the answering node has found or replaced on its own disk within the requested time.</summary>
    public IReadOnlyList<RepairEvent> Events { get; init; } = [];

    internal void Encode(IBufferWriter<byte> output)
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
    internal static RepairReply Decode(ReadOnlySpan<byte> body)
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

/// <summary>The progress of one partition.</summary>
internal readonly record struct PartitionRepair(ushort Partition, RepairState State);

/// <summary>What a node has found or replaced on its own disk.</summary>
internal enum RepairEventKind : byte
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
/// <param name="Partition">The partition of a replaced replica, else 0.</param>
/// <param name="File">The path of a corrupt file, else empty.</param>
/// <param name="AgeMs">How many milliseconds ago it happened last.</param>
internal readonly record struct RepairEvent(RepairEventKind Kind, ushort Partition, string File, ulong AgeMs);
