using System.Buffers;
using System.Numerics;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The state of a member in the topology, which does not say whether it is alive.</summary>
public enum MemberState : byte
{
    /// <summary>The member holds replicas.</summary>
    Active = 1,

    /// <summary>After a forced recovery: the slot of a lost member, which no node has filled yet.</summary>
    Vacant = 2,

    /// <summary>The member is being removed. It gets no replicas, and those that it holds move away.</summary>
    Leaving = 3,
}

/// <summary>Whether a node is alive, as another one sees it.</summary>
public enum Liveness : byte
{
    Unknown = 0,
    Up = 1,
    Down = 2,
}

/// <summary>One member of the cluster.</summary>
/// <param name="Liveness">According to the answering node.</param>
public sealed record TopologyMember(
    ushort Node, string Name, string Address, string Zone, uint Weight, MemberState State, Liveness Liveness)
{
    /// <summary>The members of a team replicate with each other. 0 = it has no team.</summary>
    internal byte Team { get; init; }

    /// <summary>Whether a rebuild has given its replicas to other nodes. It takes its share back when it has been healthy.</summary>
    internal bool IsAbsent { get; init; }

    /// <summary>Whether a placement may give it replicas.</summary>
    internal bool TakesReplicas => State != MemberState.Leaving && !IsAbsent;
}

/// <summary>
/// The topology as a client needs it, with the answering node's view of the primaries. The request has an empty body.
/// <code>
/// u128 cluster id, u64 version, u32 P
/// list of members, each: u16 node, u8 state, u8 liveness, u32 weight, string name, string address, string zone,
///   u8 team, u8 1 = absent
/// P times: 3 x u16 node, in preference order (0 = none)
/// P times: u16 believed primary (0 = unknown)
/// u8 1 = paused, list of <see cref="ClusterOperation"/>, list of <see cref="FormerMember"/>, <see cref="FeatureLevel"/>, <see cref="RestoreState"/>
/// list of strings: the preferred zones
/// </code>
/// </summary>
public sealed partial record TopologyReply
{
    /// <summary>Each forced recovery skips so many versions. All other changes together never make so many.</summary>
    public const ulong VersionsPerRescue = 1UL << 20;

    private const int BytesPerPartition = (Limits.Replicas + 1) * sizeof(ushort);

    public required UInt128 ClusterId { get; init; }

    public required ulong Version { get; init; }

    /// <summary>P: a power of two, at most <see cref="Limits.MaxPartitions"/>.</summary>
    public required int PartitionCount { get; init; }

    public required IReadOnlyList<TopologyMember> Members { get; init; }

    /// <summary>P x 3 node ids, in preference order.</summary>
    public required ushort[] Replicas { get; init; }

    /// <summary>P node ids of primaries, as far as the answering node knows. 0 = unknown.</summary>
    public required ushort[] Leaders { get; init; }

    /// <summary>Whether an operator has paused replica moves.</summary>
    public bool IsPaused { get; init; }

    /// <summary>The open operations, and the last that ended, in the order in which they began.</summary>
    public IReadOnlyList<ClusterOperation> Operations { get; init; } = [];

    /// <summary>Removed nodes that may still have unreplicated fast writes.</summary>
    public IReadOnlyList<FormerMember> Former { get; init; } = [];

    public FeatureLevel Level { get; init; } = FeatureLevel.Floor;

    internal RestoreState Restore { get; init; }

    /// <summary>The zones that should lead, the best one first.</summary>
    internal IReadOnlyList<string> PreferredZones { get; init; } = [];

    /// <summary>The three nodes of a partition, in preference order.</summary>
    public ReadOnlySpan<ushort> ReplicasOf(int partition) => Replicas.AsSpan(partition * Limits.Replicas, Limits.Replicas);

    /// <summary>
    /// Whether a forced recovery lies between two versions. Then each side may have writes that the other one lacks. Both may have made changes since, so their
    /// distance does not tell.
    /// </summary>
    public static bool AreParted(ulong one, ulong other) => one / VersionsPerRescue != other / VersionsPerRescue;

    internal void Encode(IBufferWriter<byte> output)
    {
        if (Replicas.Length != PartitionCount * Limits.Replicas || Leaders.Length != PartitionCount)
            throw new InvalidOperationException("replicas and leaders must be given for every partition");
        var writer = new WireWriter(output);
        writer.UInt128(ClusterId);
        writer.UInt64(Version);
        writer.UInt32((uint)PartitionCount);
        writer.List(Members, WriteMember);
        foreach (var node in Replicas) writer.UInt16(node);
        foreach (var node in Leaders) writer.UInt16(node);
        writer.Bool(IsPaused);
        writer.List(Operations, static (ref WireWriter element, ClusterOperation operation) => operation.Encode(ref element));
        writer.List(Former, static (ref WireWriter element, FormerMember former) => former.Encode(ref element));
        Level.Encode(ref writer);
        Restore.Encode(ref writer);
        writer.List(PreferredZones, static (ref element, zone) => element.String(zone));
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    internal static TopologyReply Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        var clusterId = reader.ReadUInt128();
        var version = reader.ReadUInt64();
        var partitions = reader.ReadUInt32();
        if (partitions is < 2 or > Limits.MaxPartitions || !BitOperations.IsPow2(partitions))
            throw new WireException(WireError.Malformed, $"{partitions} is not a number of partitions");
        var members = reader.ReadList(ReadMember, 1000);
        if (reader.Remaining < partitions * BytesPerPartition) throw new WireException(WireError.Truncated, "partitions are missing");
        return new TopologyReply
        {
            ClusterId = clusterId,
            Version = version,
            PartitionCount = (int)partitions,
            Members = members,
            Replicas = ReadNodes(ref reader, (int)partitions * Limits.Replicas),
            Leaders = ReadNodes(ref reader, (int)partitions),
            IsPaused = reader.ReadBool(),
            Operations = reader.ReadList(ClusterOperation.Decode, ushort.MaxValue),
            Former = reader.ReadList(FormerMember.Decode, ushort.MaxValue),
            Level = FeatureLevel.Decode(ref reader),
            Restore = RestoreState.Decode(ref reader),
            PreferredZones = reader.ReadList(static (ref element) => element.ReadString(), Limits.MaxNodes),
        };
    }

    private static void WriteMember(ref WireWriter writer, TopologyMember member)
    {
        writer.UInt16(member.Node);
        writer.UInt8((byte)member.State);
        writer.UInt8((byte)member.Liveness);
        writer.UInt32(member.Weight);
        writer.String(member.Name);
        writer.String(member.Address);
        writer.String(member.Zone);
        writer.UInt8(member.Team);
        writer.Bool(member.IsAbsent);
    }

    private static TopologyMember ReadMember(ref WireReader reader)
    {
        var node = reader.ReadUInt16();
        var state = (MemberState)reader.ReadUInt8();
        var liveness = (Liveness)reader.ReadUInt8();
        var weight = reader.ReadUInt32();
        return new TopologyMember(node, reader.ReadString(), reader.ReadString(), reader.ReadString(), weight, state, liveness)
        {
            Team = reader.ReadUInt8(),
            IsAbsent = reader.ReadBool(),
        };
    }

    private static ushort[] ReadNodes(ref WireReader reader, int count)
    {
        var nodes = new ushort[count];
        for (var i = 0; i < count; i++) nodes[i] = reader.ReadUInt16();
        return nodes;
    }
}
