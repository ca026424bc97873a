using System.Buffers;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Recovery;

/// <summary>A member's report of what it still has, for a forced recovery.</summary>
/// <param name="Incarnation">Identifies the member.</param>
/// <param name="Topology">The newest topology that it knows.</param>
/// <param name="IsQuarantined">Whether it is quarantined, because it has lost acknowledged state.</param>
/// <param name="Replicas">All its replicas, including those that the topology no longer places there.</param>
/// <remarks>
/// On the wire: u64 incarnation, u32 length and topology, u8 1 = quarantined, list of replicas, each: u16 partition, u64 term, u64 index, u64 time,
/// u64 replica id, u16 length and configuration of the group. The last two are 0 if it does not vote. Then the nodes from which it receives heartbeats: u16
/// count, u16 each.
/// </remarks>
internal sealed record Survivor(ulong Incarnation, Topology Topology, bool IsQuarantined, IReadOnlyList<SurvivingReplica> Replicas)
{
    /// <summary>
    /// The name survives a forced recovery, while a quarantined node gets a new id and incarnation. So the operator can repeat a recovery that has not
    /// reached all nodes.
    /// </summary>
    public string Name => Topology.Members.First(member => member.Incarnation == Incarnation).Name;

    /// <summary>The members from which it receives heartbeats. It is empty if the node is quarantined.</summary>
    public IReadOnlyList<ushort> LivePeers { get; init; } = [];

    /// <summary>Returns the report of a running node.</summary>
    internal static Survivor Of(
        ulong incarnation, Topology topology, ReplicaMap replicaMap, StorageEngine storage, OrphanStore orphans)
    {
        var replicas = new List<SurvivingReplica>();
        foreach (var store in storage.Partitions)
        {
            var (held, kept) = (replicaMap.Find(store.Id), orphans.EndOf(store));
            if (held is not null) replicas.Add(Of(held, kept ?? default));
            else if (kept is { } end) replicas.Add(SurvivingReplica.Of(store.Id, end));
        }

        return new Survivor(incarnation, topology, IsQuarantined: false, replicas);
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
        writer.Numbers(LivePeers);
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
                LivePeers = reader.ReadNumbers(Limits.MaxNodes),
            };
        }
        catch (Exception e) when (e is TopologyException or FormatException)
        {
            throw new WireException(WireError.Malformed, e.Message);
        }
    }

    /// <param name="kept">The last entry of the orphan from which this replica was opened.</param>
    private static SurvivingReplica Of(LocalReplica held, LogEnd kept)
    {
        var (own, group) = (LogEnd.Of(held), held.Status.Configuration);
        var replica = SurvivingReplica.Of(held.Id, kept.IsAfter(own) ? kept : own);
        return group.IsVoter(held.Replica) ? replica with { Voter = held.Replica, Group = group } : replica;
    }

    private static SurvivingReplica ReadReplica(ref WireReader element)
    {
        var replica = new SurvivingReplica(
            new PartitionId(element.ReadUInt16()), new Term(element.ReadUInt64()), new LogIndex(element.ReadUInt64()), element.ReadUInt64());
        var voter = new ReplicaId(element.ReadUInt64());
        var group = element.ReadBytes16();
        return voter.IsNone ? replica : replica with { Voter = voter, Group = RaftConfiguration.Decode(group) };
    }
}

/// <summary>A replica that a surviving member has.</summary>
/// <param name="Term">The term of the last entry in its log.</param>
/// <param name="Last">The index of that entry.</param>
/// <param name="TimeMs">When its newest entry was written, in ms since the Unix epoch, or 0 if it has none.</param>
internal readonly record struct SurvivingReplica(PartitionId Partition, Term Term, LogIndex Last, ulong TimeMs)
{
    /// <summary>The id of the replica if it votes. It is none if the node is quarantined, or the replica is a learner or an orphan.</summary>
    public ReplicaId Voter { get; init; }

    /// <summary>Its Raft configuration, or null if it does not vote.</summary>
    public RaftConfiguration? Group { get; init; }

    internal static SurvivingReplica Of(PartitionId partition, LogEnd end) =>
        new(partition, end.Term, end.Index, (ulong)HybridTime.MsOf(end.Ticks));
}
