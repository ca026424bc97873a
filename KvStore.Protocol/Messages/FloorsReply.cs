using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>What holds back the GC horizon, so that tombstones and expired records cannot be dropped yet.</summary>
internal enum FloorObstacle : byte
{
    /// <summary>Nothing holds it back: the records are dropped soon, or there are none.</summary>
    None = 0,

    /// <summary>A node is down, and may come back with older values.</summary>
    Away = 1,

    /// <summary>A node has fast writes that are not merged yet.</summary>
    Unmerged = 2,

    /// <summary>A node has not flushed the deletions to its tables for a long time: its disk is full, or its replica is halted.</summary>
    Behind = 3,

    /// <summary>A removed node may still have unreplicated fast writes.</summary>
    Removed = 4,
}

/// <summary>What holds back the GC horizon ("floor") of a partition.</summary>
/// <param name="Node">The node that holds it back, or 0.</param>
/// <param name="AwayMs">For how long the node has been down.</param>
/// <param name="LeftMs">The time until the horizon stops waiting for the node, unless it returns.</param>
internal readonly record struct HeldFloor(ushort Partition, FloorObstacle Obstacle, ushort Node, ulong AwayMs, ulong LeftMs);

/// <summary>
/// The GC horizons ("floors") of the partitions that a node leads. The request has no body. There is at least one element for each partition, each:
/// u16 partition, u8 <see cref="FloorObstacle"/>, u16 node, u64 away ms, u64 left ms.
/// </summary>
internal sealed record FloorsReply(IReadOnlyList<HeldFloor> Floors)
{
    /// <summary>The maximum number of reasons that are reported for one partition.</summary>
    public const int MostObstacles = 2 * Limits.Replicas;

    internal void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.List(Floors, static (ref WireWriter element, HeldFloor gcHorizon) =>
        {
            element.UInt16(gcHorizon.Partition);
            element.UInt8((byte)gcHorizon.Obstacle);
            element.UInt16(gcHorizon.Node);
            element.UInt64(gcHorizon.AwayMs);
            element.UInt64(gcHorizon.LeftMs);
        });
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated.</exception>
    internal static FloorsReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new FloorsReply(reader.ReadList(
            static (ref WireReader element) =>
                new HeldFloor(element.ReadUInt16(), (FloorObstacle)element.ReadUInt8(), element.ReadUInt16(), element.ReadUInt64(), element.ReadUInt64()),
            Limits.MaxPartitions * MostObstacles));
    }
}
