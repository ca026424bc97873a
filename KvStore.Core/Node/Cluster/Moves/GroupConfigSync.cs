using System.Buffers.Binary;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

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
    private const long AskEveryNs = 1_000_000_000;

    /// <summary>A replica whose data is older may have been removed without hearing about it.</summary>
    private const long ForsakenMs = 10_000;

    private long _nextAskNs;

    /// <summary>Tells a node who belongs to a partition's group. Any thread.</summary>
    public void Send(NodeId to, PartitionId partition, RaftConfiguration group)
    {
        var body = new ByteBuffer();
        BinaryPrimitives.WriteUInt16LittleEndian(body.Take(2), partition.Value);
        body.Append(group.Encode());
        context.Transport.TrySend(to, PeerLane.Control, PeerFrame.GroupConfig, 0, body.Written);
    }

    /// <summary>A roster arrived, or a node asks for one. Whoever has a replica can answer, because what it has applied holds for ever. Any thread.</summary>
    public void Receive(NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (body.Length < 2) return;
        var partition = new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(body));
        if (partition.Value >= context.Topology.PartitionCount) return;
        if (type == PeerFrame.GroupConfigWanted)
        {
            if (replicaMap.Find(partition)?.Status.Configuration is { IsEmpty: false } group) Send(from, partition, group);
            return;
        }

        try
        {
            Follow(partition, RaftConfiguration.Decode(body[2..]));
        }
        catch (FormatException)
        {
            // No correct node sends this.
        }
    }

    /// <summary>
    /// Asks about replicas and spare copies that are not wanted here any more, about replicas that have heard nothing from their group for long, and about
    /// those that are wanted here and missing. Called at every beat.
    /// </summary>
    public void Tick()
    {
        if (context.NowNs < _nextAskNs) return;
        _nextAskNs = context.NowNs + AskEveryNs;
        var topology = context.Topology;
        Span<byte> body = stackalloc byte[2];
        for (ushort i = 0; i < topology.PartitionCount; i++)
        {
            var partition = new PartitionId(i);
            var isWanted = topology.ReplicasOf(partition).Contains(context.Self);
            if (replicaMap.Find(partition) is { } held ? isWanted && !IsForsaken(held) : !isWanted && !replicas.HasSpare(partition)) continue;
            var primary = heartbeats.LeaderHint(partition);
            BinaryPrimitives.WriteUInt16LittleEndian(body, i);
            if (!primary.IsNone && primary != context.Self) context.Transport.TrySend(primary, PeerLane.Control, PeerFrame.GroupConfigWanted, 0, body);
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
