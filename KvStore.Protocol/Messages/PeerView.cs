using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>
/// What a node knows of another one: from its heartbeats, and as the primary of partitions that the other holds too.
/// <code>
/// u16 node, u8 flags (1 heard, 2 stores nothing, 4 given up), u32 condition, i32 skew ms, u32 corrupt, u32 outdated, u32 behind, u64 entries, u64 bytes,
/// u32 ms, u32 lost acknowledged state, u32 slowness ms, u64 durable LSN
/// </code>
/// </summary>
public sealed record PeerView
{
    public required ushort Node { get; init; }

    /// <summary>Whether its heartbeats arrive.</summary>
    public bool IsHeard { get; init; }

    /// <summary>Whether it lacks entries of partitions that this node leads, and has acknowledged none for three seconds.</summary>
    public bool StoresNothing { get; init; }

    /// <summary>Whether it is leaving and unreachable, and this node would remove it without waiting for its fast writes.</summary>
    public bool IsGivenUp { get; init; }

    /// <summary>What is wrong with it, as it last said.</summary>
    public NodeCondition Condition { get; init; }

    /// <summary>How far its wall clock is ahead of the cluster's time. Negative = behind.</summary>
    public int SkewMs { get; init; }

    /// <summary>How many of its replicas are halted at corrupt records.</summary>
    public uint Damaged { get; init; }

    /// <summary>How many of its replicas wait for a newer release, because only that one knows the next entry of their log.</summary>
    public uint Outdated { get; init; }

    /// <summary>How many of its replicas have lacked entries for longer than a second.</summary>
    public uint Behind { get; init; }

    /// <summary>How many entries its replicas lack, in all partitions.</summary>
    public ulong BehindEntries { get; init; }

    public ulong BehindBytes { get; init; }

    /// <summary>For how long it has lacked the oldest of them.</summary>
    public uint BehindMs { get; init; }

    /// <summary>How many of its replicas have lost acknowledged state.</summary>
    public uint Forgetful { get; init; }

    /// <summary>The write latency with it as the primary, if that is too high for leadership to return to it. Otherwise 0.</summary>
    public uint SlownessMs { get; init; }

    /// <summary>The greatest LSN that it has reported as durable. A log that ends below it is an old copy. 0 = unknown.</summary>
    public ulong DurableLsn { get; init; }

    internal void Encode(ref WireWriter writer)
    {
        writer.UInt16(Node);
        writer.UInt8((byte)((IsHeard ? 1 : 0) | (StoresNothing ? 2 : 0) | (IsGivenUp ? 4 : 0)));
        writer.UInt32((uint)Condition);
        writer.Int32(SkewMs);
        writer.UInt32(Damaged);
        writer.UInt32(Outdated);
        writer.UInt32(Behind);
        writer.UInt64(BehindEntries);
        writer.UInt64(BehindBytes);
        writer.UInt32(BehindMs);
        writer.UInt32(Forgetful);
        writer.UInt32(SlownessMs);
        writer.UInt64(DurableLsn);
    }

    internal static PeerView Decode(ref WireReader reader)
    {
        var node = reader.ReadUInt16();
        var flags = reader.ReadUInt8();
        return new PeerView
        {
            Node = node,
            IsHeard = (flags & 1) != 0,
            StoresNothing = (flags & 2) != 0,
            IsGivenUp = (flags & 4) != 0,
            Condition = (NodeCondition)reader.ReadUInt32(),
            SkewMs = reader.ReadInt32(),
            Damaged = reader.ReadUInt32(),
            Outdated = reader.ReadUInt32(),
            Behind = reader.ReadUInt32(),
            BehindEntries = reader.ReadUInt64(),
            BehindBytes = reader.ReadUInt64(),
            BehindMs = reader.ReadUInt32(),
            Forgetful = reader.ReadUInt32(),
            SlownessMs = reader.ReadUInt32(),
            DurableLsn = reader.ReadUInt64(),
        };
    }
}
