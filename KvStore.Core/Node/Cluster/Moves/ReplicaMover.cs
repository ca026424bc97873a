using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Snapshots;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>Moves replicas: gives every group that this node leads the members that the topology wants. It runs on the heartbeat thread.</summary>
/// <remarks>
/// A membership change only rewrites the topology, which names the wanted nodes of each partition. Each leader then compares its Raft configuration with that
/// list and takes one <see cref="MoveStep"/> at a time. It adds the new node as a learner, which opens a replica when it receives the configuration
/// (<see cref="GroupConfigSync"/>) and catches up from a Raft snapshot. Then it swaps the learner for an unwanted voter through joint consensus. If the leader
/// itself must leave, it transfers leadership first. The old node closes its replica when it receives a configuration without it.
///
/// Nothing else moves data. The group's configuration is the only record of a move's progress, so a move survives the failure of its leader, and a newer
/// topology can redirect it at any step.
/// </remarks>
internal sealed class ReplicaMover(
    NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats, GroupConfigSync groupConfigs, SnapshotTransfer snapshots)
{
    /// <summary>A partition accepts no writes during a leader transfer, so a failed transfer is not repeated at once.</summary>
    private const long TransferRetryNs = 3_000_000_000;

    /// <summary>For each partition, the configuration and the topology for which there was nothing to do.</summary>
    private readonly (RaftConfiguration? Group, Topology? Topology)[] _settled = new (RaftConfiguration?, Topology?)[context.Topology.PartitionCount];
    private readonly long[] _nextTransferNs = new long[context.Topology.PartitionCount];
    private readonly List<PartitionMove> _moves = [];
    private MoveReport _report = new(0, []);

    /// <summary>
    /// The partitions that are not where the topology wants them, if this node leads them or they have no leader. Without a leader, only the replicas know
    /// which nodes are missing. Any thread.
    /// </summary>
    public MoveReport Report => Volatile.Read(ref _report);

    public void Register(NodeServices services) => services.EveryHeartbeat(StepAll);

    /// <summary>Takes the next step of each group that has one.</summary>
    private void StepAll()
    {
        // If a peer has a newer topology, this node waits for it, because that topology may revert the next step.
        var topology = context.Topology;
        if (heartbeats.Peers.Any(peer => peer.Report?.TopologyVersion > topology.Version)) return;
        _moves.Clear();
        foreach (var held in replicaMap.All)
        {
            if (held.Status.Role == RaftRole.Leader) Step(held, topology);
            else if (heartbeats.LeaderHint(held.Id).IsNone) ReportLeaderless(held, topology);
        }

        Volatile.Write(ref _report, new MoveReport(topology.Version, [.. _moves]));
    }

    private void Step(LocalReplica held, Topology topology)
    {
        var group = held.Status.Configuration;
        ref var settled = ref _settled[held.Id.Value];
        if (ReferenceEquals(settled.Group, group) && ReferenceEquals(settled.Topology, topology)) return;
        var members = held.Status.Members;
        var health = new GroupHealth(context.Self, heartbeats.IsAlive, replica => members.Any(member => member.Replica == replica && member.HasCaughtUp))
        {
            ZoneOf = node => topology.Find(node)?.Zone,
        };
        NodeId[] wanted = [.. topology.ReplicasOf(held.Id)];
        var step = MoveStep.Next(group, wanted, health);

        // A leader that has just been elected may not have applied the newest configuration.
        if (held.Status.Read().HoldsAllAcknowledged)
        {
            Take(step, held, group, topology);
            if (step is MoveStep.Settled)
            {
                settled = (group, topology);
                return;
            }
        }

        _moves.Add(Describe(held, group, wanted, step as MoveStep.Wait));
        foreach (var learner in group.Learners)
            if (!members.Any(member => member.Replica == learner.Replica && member.HasAnswered)) groupConfigs.Send(learner.Node, held.Id, group);
    }

    private void ReportLeaderless(LocalReplica held, Topology topology)
    {
        var group = held.Status.Configuration;

        // This configuration is from before a finished rebuild, so it would report the wrong voters.
        if (group.Voters.Any(voter => topology.IsReleased(voter.Node))) return;
        NodeId[] wanted = [.. topology.ReplicasOf(held.Id)];
        var isElsewhere = group.IsJoint || group.Voters.Length < wanted.Length || group.Voters.Any(voter => !wanted.Contains(voter.Node));
        if (isElsewhere && group.Members.Any(member => member.Node == context.Self)) _moves.Add(Describe(held, group, wanted, wait: null));
    }

    private void Take(MoveStep step, LocalReplica held, RaftConfiguration group, Topology topology)
    {
        switch (step)
        {
            case MoveStep.Change change:
                held.Shard.Post(ShardEvent.Reconfigure(held.Id, change.To, group.Index));
                break;
            case MoveStep.Add when topology.IsPaused && !HasLostReplicas(group, topology):
                break;
            case MoveStep.Add add:
                var added = new Member(add.Node, topology.Find(add.Node)!.Incarnation, ReplicaId.None);
                held.Shard.Post(ShardEvent.Reconfigure(held.Id, ConfigurationChange.AddLearner(added), group.Index));
                break;
            case MoveStep.HandOver transfer:
                TransferLeadership(held, transfer);
                break;
        }
    }

    /// <summary>
    /// Whether a voter is permanently gone, because its node was lost or has rejoined with an empty store. Such a replica is replaced even while moves are
    /// paused. Otherwise one more failure would stop the partition, however long the pause is.
    /// </summary>
    private static bool HasLostReplicas(RaftConfiguration group, Topology topology) =>
        group.Voters.Count(voter => topology.Find(voter.Node) is not null) < Topology.ReplicasPerPartition;

    /// <summary>
    /// Tries healthy nodes first, and among them those in a better zone. The first node that is ready takes over, and the later requests have no effect.
    /// </summary>
    private void TransferLeadership(LocalReplica held, MoveStep.HandOver transfer)
    {
        if (context.NowNs < _nextTransferNs[held.Id.Value]) return;
        _nextTransferNs[held.Id.Value] = context.NowNs + TransferRetryNs;
        var successors = transfer.To.OrderBy(node => heartbeats.ConditionOf(node).SuccessorRank());
        foreach (var node in successors.ThenBy(context.Topology.ZoneRankOf))
            held.Shard.Post(ShardEvent.Transfer(held.Id, node, TransferReason.Move));
    }

    private PartitionMove Describe(LocalReplica held, RaftConfiguration group, NodeId[] wanted, MoveStep.Wait? wait)
    {
        var size = held.Store.EstimateBytes();
        var missing = wanted.Where(node => !group.Voters.Any(voter => voter.Node == node)).ToList();
        return new PartitionMove
        {
            Partition = held.Id.Value,
            Voters = [.. group.Voters.Select(voter => voter.Node.Value)],
            VotersOutgoing = [.. group.VotersOutgoing.Select(voter => voter.Node.Value)],
            CopiedBytes = (ulong)missing.Sum(node => Math.Min(size, CopiedTo(held, group, node) ?? size)),
            Bytes = (ulong)(size * missing.Count),
            Obstacle = wait is { For: MoveObstacle.Copying } && snapshots.StateOf(held.Id, wait.Node).BlockedReason is not MoveObstacle.None and var why
                ? why
                : wait?.For ?? MoveObstacle.None,
            WaitsFor = wait?.Node.Value ?? 0,
            VotersIndex = group.Index.Value,
        };
    }

    /// <summary>Returns the snapshot bytes sent to the node so far, or null if it has everything.</summary>
    private long? CopiedTo(LocalReplica held, RaftConfiguration group, NodeId node) =>
        held.Status.Members.Any(member => member.HasAnswered && member.Replica == group.ReplicaOn(node)) ? null : snapshots.StateOf(held.Id, node).SentBytes;
}
