using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>
/// Opens and closes this node's replicas according to the Raft configurations that their groups have applied. The topology only says what the groups are going
/// to do, and so whether the data of a closed replica stays (<see cref="OrphanRule"/>).
/// </summary>
/// <remarks>
/// Both frames use the control lane. GroupConfig is {u16 partition, configuration}, and GroupConfigWanted {u16 partition} asks for one. A leader sends the
/// configuration to new learners. All other nodes ask, so that a node finds out what happened while it was down.
/// </remarks>
/// <param name="incarnation">This node's incarnation. A configuration with another one refers to a previous member on this host.</param>
/// <param name="fatal">Takes this node out of the cluster.</param>
internal sealed class GroupConfigSync(
    NodeContext context, ulong incarnation, ReplicaMap replicaMap, ReplicaLifecycle replicas, Heartbeats heartbeats, Action<Exception> fatal)
{
    /// <summary>A replica that has been stale for longer may have been removed without learning of it.</summary>
    private const long OutOfContactMs = 3_000;

    /// <summary>Only the heartbeat thread sends requests, so they share one buffer.</summary>
    private readonly ByteBuffer _request = new();

    private (int LivePeers, ulong Version) _known;

    public void Register(NodeServices services)
    {
        services.Every(NodeServices.SecondNs, RequestDoubtful);
        services.EveryHeartbeat(RequestOnContact);
        services.Handle([PeerFrame.GroupConfig, PeerFrame.GroupConfigWanted], (from, type, _, body) => Receive(from, type, body));
    }

    /// <summary>Sends a partition's Raft configuration to a node. Any thread.</summary>
    public void Send(NodeId to, PartitionId partition, RaftConfiguration group) => Send(to, PeerFrame.GroupConfig, partition, group.Encode(), new ByteBuffer());

    private void Send(NodeId to, PeerFrame type, PartitionId partition, ReadOnlySpan<byte> configuration, ByteBuffer body)
    {
        body.Clear();
        var writer = new WireWriter(body);
        writer.UInt16(partition.Value);
        writer.Bytes(configuration);
        writer.Complete();
        context.Transport.TrySend(to, PeerLane.Control, type, 0, body.Written);
    }

    /// <summary>Handles a configuration or a request for one. Any replica may answer, because a configuration that it has applied is committed.</summary>
    private void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        try
        {
            var reader = new WireReader(body);
            var partition = new PartitionId(reader.ReadUInt16());
            if (partition.Value >= context.Topology.PartitionCount) return;
            if (type == PeerFrame.GroupConfig) Follow(partition, RaftConfiguration.Decode(reader.ReadBytes(reader.Remaining)));
            else if (replicaMap.Find(partition)?.Status.Configuration is { IsEmpty: false } group) Send(from, partition, group);
        }
        catch (Exception malformed) when (malformed is WireException or FormatException)
        {
            // No correct node sends such a frame.
        }
    }

    /// <summary>
    /// A removed replica answers reads until it is closed. So the node asks as soon as it reaches another peer, or learns
    /// of its absence.
    /// </summary>
    private void RequestOnContact()
    {
        var (live, version) = (heartbeats.Peers.Count(peer => peer.Alive), context.Topology.Version);
        if (live > _known.LivePeers || (version > _known.Version && context.Member.Absence.IsAbsent)) RequestDoubtful();
        _known = (live, version);
    }

    /// <summary>
    /// Asks the groups about replicas and orphans that the topology no longer puts here, about replicas that have long had no contact with their group,
    /// and about replicas that the topology puts here but that are missing.
    /// </summary>
    private void RequestDoubtful()
    {
        var topology = context.Topology;
        foreach (var partition in topology.Partitions)
        {
            var isWanted = topology.ReplicasOf(partition).Contains(context.Self);
            var held = replicaMap.Find(partition);
            if (held is not null ? isWanted && !IsOutOfContact(held) : !isWanted && !replicas.HasOrphan(partition)) continue;
            foreach (var node in SourcesOf(partition, held).Where(node => node != context.Self))
                Send(node, PeerFrame.GroupConfigWanted, partition, [], _request);
        }
    }

    /// <summary>
    /// Returns the nodes to ask for a group's configuration: its leader, if there is one. Otherwise an open replica
    /// asks all live replicas, because any of them may know of its removal.
    /// </summary>
    private IEnumerable<NodeId> SourcesOf(PartitionId partition, LocalReplica? held)
    {
        if (heartbeats.LeaderHint(partition) is { IsNone: false } leader) return [leader];
        if (held is null) return [];
        return held.Status.Configuration.Members.Select(member => member.Node)
            .Union(context.Topology.ReplicasOf(partition).ToArray()).Where(heartbeats.IsAlive);
    }

    private bool KeepsData(PartitionId partition, RaftConfiguration group)
    {
        var storage = context.Storage();
        var hasSpace = storage.HasCapacityFor(storage.ReadStatistics().DataBytes);
        return OrphanRule.Keeps(context.Topology, context.Member, partition, group, heartbeats.IsAlive, hasSpace);
    }

    /// <summary>Stops the node if its group counts on a replica that it has never had. This may block on the disk.</summary>
    private void RequireKnown(PartitionId partition, ReplicaId id)
    {
        if (replicas.HasNeverHad(partition, id))
            fatal(new DurableStateLostException($"it is a voter of partition {partition.Value}, but has no record of that replica"));
    }

    private bool IsOutOfContact(LocalReplica held)
    {
        if (!held.Status.Configuration.Contains(held.Replica)) return true;
        var boundMs = Staleness.BoundMs(held.Status.BaseNs(), context.NowNs);
        return boundMs is null or > OutOfContactMs;
    }

    /// <summary>
    /// A configuration closes only a replica that is older than it, because a deposed leader may still send one from before the replica was added. It opens a
    /// replica only if this node has never had that replica or a later one.
    /// </summary>
    private void Follow(PartitionId partition, RaftConfiguration group)
    {
        if (replicaMap.Find(partition) is { } held)
        {
            if (!group.Contains(held.Replica) && held.Replica.CompareTo(ReplicaId.AddedAt(group.Index)) < 0)
                replicas.Close(partition, KeepsData(partition, group));
            return;
        }

        if (group.ReplicaOn(context.Self) is not { } id || group.Find(id)!.Value.Incarnation != incarnation)
        {
            if (replicas.HasOrphan(partition) && !KeepsData(partition, group)) replicas.DropOrphan(partition, group);
            return;
        }

        // An added replica becomes a voter only when it has all data. If this node does not know such a replica, it has lost acknowledged state.
        if (id.IsSeed || !group.IsVoter(id)) replicas.Open(partition, id, group);
        else context.ColdReads.TryPost(partition, 0, () => RequireKnown(partition, id)); // If the pool is full, the next configuration retries.
    }
}
