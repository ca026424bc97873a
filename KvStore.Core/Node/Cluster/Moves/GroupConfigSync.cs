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
/// Opens and closes the replicas of this node as their groups say. A roster is a configuration that a group has applied. The topology document decides
/// nothing here: it only says what the groups are going to do.
/// </summary>
/// <remarks>
/// Frames, on the control lane: Roster {u16 partition, configuration}; RosterWanted {u16 partition} asks for one. A primary sends rosters to new
/// learners. Everybody else asks, so a node finds out what happened while it was away.
/// </remarks>
/// <param name="incarnation">Of this node. A configuration that names another one means a node that was here before.</param>
/// <param name="fatal">Told when this node must not go on.</param>
internal sealed class GroupConfigSync(NodeContext context, ulong incarnation, ReplicaMap replicaMap, ReplicaLifecycle replicas, Heartbeats heartbeats, Action<Exception> fatal)
{
    /// <summary>A replica whose data is older may have been removed without hearing about it.</summary>
    private const long ForsakenMs = 10_000;

    /// <summary>Only the heartbeat thread sends requests, so they share one buffer.</summary>
    private readonly ByteBuffer _request = new();

    public void Register(NodeServices services)
    {
        services.Every(NodeServices.SecondNs, RequestDoubtful);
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
    /// Asks the leaders about replicas and spare copies that the topology no longer puts here, about replicas that have long had no contact with their group,
    /// and about replicas that the topology puts here but that are missing.
    /// </summary>
    private void RequestDoubtful()
    {
        var topology = context.Topology;
        foreach (var partition in topology.Partitions)
        {
            var isWanted = topology.ReplicasOf(partition).Contains(context.Self);
            if (replicaMap.Find(partition) is { } held ? isWanted && !IsForsaken(held) : !isWanted && !replicas.HasSpare(partition)) continue;
            var leader = heartbeats.LeaderHint(partition);
            if (!leader.IsNone && leader != context.Self) Send(leader, PeerFrame.GroupConfigWanted, partition, [], _request);
        }
    }

    /// <summary>May wait for the disk.</summary>
    private void RequireKnown(PartitionId partition, ReplicaId id)
    {
        if (replicas.HasNeverHad(partition, id)) fatal(new DurableStateLostException($"the others count on its copy of partition {partition.Value}, of which it knows nothing"));
    }

    private bool IsForsaken(LocalReplica held)
    {
        if (!held.Status.Configuration.Contains(held.Replica)) return true;
        var boundMs = Staleness.BoundMs(held.Status.BaseNs(), context.NowNs);
        return (boundMs ?? heartbeats.UpNs / 1_000_000) > ForsakenMs;
    }

    /// <summary>
    /// A roster closes only a replica that is older than it. A deposed primary may still send one from before a replica was added. A roster opens a
    /// replica only if this node has never had it or a later one.
    /// </summary>
    private void Follow(PartitionId partition, RaftConfiguration group)
    {
        if (replicaMap.Find(partition) is { } held)
        {
            if (!group.Contains(held.Replica) && held.Replica.CompareTo(ReplicaId.AddedAt(group.Index)) < 0) replicas.Close(partition);
            return;
        }

        if (group.ReplicaOn(context.Self) is not { } id || group.Find(id)!.Value.Incarnation != incarnation)
        {
            // If the partition is wanted here, its next replica begins with the spare copy.
            if (group.Voters.Length > 1 && !context.Topology.ReplicasOf(partition).Contains(context.Self)) replicas.DropSpare(partition, group);
            return;
        }

        // A later replica becomes a voter when it has all data. If this node does not know of it, it has forgotten what that replica promised.
        if (id.IsSeed || !group.IsVoter(id)) replicas.Open(partition, id, group);
        else context.ColdReads.TryPost(partition, 0, () => RequireKnown(partition, id)); // if too much waits, the next roster asks again
    }
}
