using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>Why the next step of a replica move is blocked.</summary>
public enum MoveObstacle : byte
{
    /// <summary>The move is not blocked.</summary>
    None = 0,

    /// <summary>The node does not have all data yet.</summary>
    Copying = 1,

    /// <summary>The node that is to get a replica sends no heartbeats.</summary>
    NodeIsDown = 2,

    /// <summary>A voter sends no heartbeats, or lags. Until it has caught up, no live voter may be replaced.</summary>
    VoterIsBehind = 3,

    /// <summary>The node receives Raft snapshots of other partitions first.</summary>
    OthersFirst = 4,

    /// <summary>The node has too little disk space.</summary>
    NodeIsFull = 5,

    /// <summary>The snapshot transfer to the node failed more than once, and is retried later.</summary>
    CopyFailed = 6,
}

/// <summary>
/// A partition whose replicas do not match the topology yet, as reported by its primary, or by a replica if there is none.
/// <code>
/// u16 partition, u16 count, each: u16 node that votes, u16 count, each: u16 node that voted before, u64 bytes copied, u64 bytes to copy,
/// u8 blocked reason, u16 node that it waits for, u64 index of the voters' entry
/// </code>
/// </summary>
public sealed record PartitionMove
{
    public required ushort Partition { get; init; }

    /// <summary>The current voters.</summary>
    public IReadOnlyList<ushort> Voters { get; init; } = [];

    /// <summary>In joint consensus, the voters before the change, of which a majority is needed too. Otherwise empty.</summary>
    public IReadOnlyList<ushort> VotersOutgoing { get; init; } = [];

    public ulong CopiedBytes { get; init; }

    /// <summary>The estimated number of bytes to copy.</summary>
    public ulong Bytes { get; init; }

    /// <summary>Why the move is blocked.</summary>
    public MoveObstacle Obstacle { get; init; }

    /// <summary>The node that it waits for. 0 if it does not wait.</summary>
    public ushort WaitsFor { get; init; }

    /// <summary>The log index of the Raft configuration with these voters. Without a primary, the replica with the greatest index counts.</summary>
    public ulong VotersIndex { get; init; }

    internal void Encode(ref WireWriter writer)
    {
        writer.UInt16(Partition);
        writer.Numbers(Voters);
        writer.Numbers(VotersOutgoing);
        writer.UInt64(CopiedBytes);
        writer.UInt64(Bytes);
        writer.UInt8((byte)Obstacle);
        writer.UInt16(WaitsFor);
        writer.UInt64(VotersIndex);
    }

    internal static PartitionMove Decode(ref WireReader reader) => new()
    {
        Partition = reader.ReadUInt16(),
        Voters = reader.ReadNumbers(Limits.MaxNodes),
        VotersOutgoing = reader.ReadNumbers(Limits.MaxNodes),
        CopiedBytes = reader.ReadUInt64(),
        Bytes = reader.ReadUInt64(),
        Obstacle = (MoveObstacle)reader.ReadUInt8(),
        WaitsFor = reader.ReadUInt16(),
        VotersIndex = reader.ReadUInt64(),
    };
}
