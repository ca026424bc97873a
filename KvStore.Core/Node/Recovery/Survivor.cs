using System.Buffers;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Recovery;

/// <summary>What a member still has, when an operator rescues the cluster.</summary>
/// <param name="Incarnation">Says which member it is.</param>
/// <param name="Topology">The newest topology that it knows.</param>
/// <param name="IsQuarantined">It does not know everything that it promised.</param>
/// <param name="Replicas">Also those that are not wanted there any more.</param>
/// <remarks>
/// On the wire: u64 incarnation, u32 length and topology document, u8 1 = stands still, list of replicas, each: u16 partition, u64 term, u64 index, u64
/// time, u64 replica id, u16 length and configuration of the group. The last two are 0 if it does not vote. Then the nodes that it hears: u16 count, u16 each.
/// </remarks>
public sealed record Survivor(ulong Incarnation, Topology Topology, bool IsQuarantined, IReadOnlyList<SurvivingReplica> Replicas)
{
    /// <summary>
    /// The same before and after a rescue, while a node that stood still gets another number and incarnation. So a rescue can be repeated that some nodes
    /// have not heard of.
    /// </summary>
    public string Name => Topology.Members.First(member => member.Incarnation == Incarnation).Name;

    /// <summary>The members that it hears now. None if it stands still.</summary>
    public IReadOnlyList<ushort> Hears { get; init; } = [];

    /// <summary>What a running node has.</summary>
    internal static Survivor Of(ulong incarnation, Topology topology, ReplicaMap replicaMap, StorageEngine storage)
    {
        var replicas = replicaMap.All;
        var spares = storage.Partitions.Where(store => !Array.Exists(replicas, held => held.Id == store.Id) && OrphanedReplica.Is(store)).Select(store => (store.Id, store.Durable));
        return new Survivor(incarnation, topology, IsQuarantined: false,
        [
            .. replicas.Select(Of), .. spares.Select(spare => new SurvivingReplica(spare.Id, spare.Durable.Term, spare.Durable.Index, spare.Durable.LogTime >> 16)),
        ]);
    }

    public void Encode(IBufferWriter<byte> output)
    {
        var writer = new WireWriter(output);
        writer.UInt64(Incarnation);
        writer.Bytes32(Topology.Encode());
        writer.Bool(IsQuarantined);
        writer.List(Replicas, static (ref WireWriter element, SurvivingReplica replica) =>
        {
            element.UInt16(replica.Partition.Value);
            element.UInt64(replica.Term.Value);
            element.UInt64(replica.Last.Value);
            element.UInt64(replica.TimeMs);
            element.UInt64(replica.Voter.Value);
            element.Bytes16(replica.Voter.IsNone ? [] : replica.Group!.Encode());
        });
        writer.Numbers(Hears);
        writer.Complete();
    }

    /// <exception cref="WireException">Truncated or malformed.</exception>
    public static Survivor Decode(ReadOnlySpan<byte> body)
    {
        var reader = WireReader.OpenAtEnd(body);
        try
        {
            return new Survivor(
                reader.ReadUInt64(), Topology.Decode(reader.ReadBytes32()), reader.ReadBool(),
                reader.ReadList(ReadReplica, Topology.MaxPartitions))
            {
                Hears = reader.ReadNumbers(Limits.MaxNodes),
            };
        }
        catch (Exception e) when (e is TopologyException or FormatException)
        {
            throw new WireException(WireError.Malformed, e.Message);
        }
    }

    private static SurvivingReplica Of(LocalReplica held)
    {
        var (seen, group) = (held.Status.Read(), held.Status.Configuration);
        var replica = new SurvivingReplica(held.Id, seen.LastTerm, seen.LastIndex, seen.LastTicks >> 16);
        return group.IsVoter(held.Replica) ? replica with { Voter = held.Replica, Group = group } : replica;
    }

    private static SurvivingReplica ReadReplica(ref WireReader element)
    {
        var replica = new SurvivingReplica(new PartitionId(element.ReadUInt16()), new Term(element.ReadUInt64()), new LogIndex(element.ReadUInt64()), element.ReadUInt64());
        var voter = new ReplicaId(element.ReadUInt64());
        var group = element.ReadBytes16();
        return voter.IsNone ? replica : replica with { Voter = voter, Group = RaftConfiguration.Decode(group) };
    }
}

/// <summary>The copy of a partition that a member has.</summary>
/// <param name="Term">Of the last entry in its log.</param>
/// <param name="Last">The index of the same.</param>
/// <param name="TimeMs">When its newest entry was written, in ms since 1970. 0 = it has none.</param>
public readonly record struct SurvivingReplica(PartitionId Partition, Term Term, LogIndex Last, ulong TimeMs)
{
    /// <summary>The id of the replica, if it votes. None if it does not: its node stands still, or it is a learner or a spare copy.</summary>
    public ReplicaId Voter { get; init; }

    /// <summary>Who votes with it. Null if it does not vote.</summary>
    public RaftConfiguration? Group { get; init; }
}
