using System.Buffers;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Why what is deleted, or has expired, cannot leave the disks yet.</summary>
public enum FloorObstacle : byte
{
    /// <summary>Nothing special: it will within a while, or there is nothing.</summary>
    None = 0,

    /// <summary>A node is away, and may come back with older values.</summary>
    Away = 1,

    /// <summary>A node has fast writes that are not merged yet.</summary>
    Unmerged = 2,

    /// <summary>A node has not written the deletions to its tables for long: its disk is full, or its replica stands still.</summary>
    Behind = 3,

    /// <summary>A node was removed from the cluster, and may still have fast writes that nobody else has.</summary>
    Removed = 4,
}

/// <summary>What keeps the floor of a partition from rising.</summary>
/// <param name="Node">0 if nothing does.</param>
/// <param name="AwayMs">For how long the node has been away.</param>
/// <param name="LeftMs">In how many ms it does not count any more, unless it returns.</param>
public readonly record struct HeldFloor(ushort Partition, FloorObstacle Obstacle, ushort Node, ulong AwayMs, ulong LeftMs);

/// <summary>
/// What a node knows of the partitions that it leads, and answers to a request without a body. At least one element for each partition, each:
/// u16 partition, u8 <see cref="FloorObstacle"/>, u16 node, u64 away ms, u64 left ms.
/// </summary>
public sealed record FloorsReply(IReadOnlyList<HeldFloor> Floors)
{
    /// <summary>For one partition. If there are more, it is enough to know these.</summary>
    public const int MostObstacles = 2 * Limits.Replicas;

    public void Encode(IBufferWriter<byte> output)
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
    public static FloorsReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        return new FloorsReply(reader.ReadList(
            static (ref WireReader element) => new HeldFloor(element.ReadUInt16(), (FloorObstacle)element.ReadUInt8(), element.ReadUInt16(), element.ReadUInt64(), element.ReadUInt64()),
            Limits.MaxPartitions * MostObstacles));
    }
}
