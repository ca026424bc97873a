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

/// <summary>
/// Gives every group that this node leads the members that the topology document wants, one step after the other. Nothing else moves data. The group's
/// own configuration says how far a move is, so nothing is lost with this node. Runs on the heartbeats' thread.
/// </summary>
internal sealed class ReplicaMover(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats, GroupConfigSync groupConfigs, SnapshotTransfer copies)
{
    /// <summary>While leadership is handed over, the partition takes no writes. So a handover that fails is not repeated at once.</summary>
    private const long HandOverPauseNs = 3_000_000_000;

    /// <summary>For each partition, the configuration and the document for which there was nothing to do.</summary>
    private readonly (RaftConfiguration? Group, Topology? Topology)[] _settled = new (RaftConfiguration?, Topology?)[context.Topology.PartitionCount];
    private readonly long[] _handOverNs = new long[context.Topology.PartitionCount];
    private readonly List<PartitionMove> _moves = [];
    private MoveReport _report = new(0, []);

    /// <summary>
    /// The partitions that are not where the document wants them: those that are led here, and those that nobody leads. Of the latter only the replicas know
    /// which nodes are missing. Any thread.
    /// </summary>
    public MoveReport Report => Volatile.Read(ref _report);

    public void Register(NodeServices services) => services.EveryHeartbeat(StepAll);

    /// <summary>Takes the next step of each group that has one.</summary>
    private void StepAll()
    {
        // If a peer has a newer document, this node waits for it, because that document may take the next step back.
        var topology = context.Topology;
        if (heartbeats.Peers.Any(peer => peer.Report?.TopologyVersion > topology.Version)) return;
        _moves.Clear();
        foreach (var held in replicaMap.All)
        {
            if (held.Status.Role == RaftRole.Leader) Look(held, topology);
            else if (heartbeats.LeaderHint(held.Id).IsNone) Remember(held, topology);
        }

        Volatile.Write(ref _report, new MoveReport(topology.Version, [.. _moves]));
    }

    private void Look(LocalReplica held, Topology topology)
    {
        var group = held.Status.Configuration;
        ref var settled = ref _settled[held.Id.Value];
        if (ReferenceEquals(settled.Group, group) && ReferenceEquals(settled.Topology, topology)) return;
        var members = held.Status.Members;
        var health = new GroupHealth(context.Self, heartbeats.IsAlive, replica => members.Any(member => member.Replica == replica && member.HasCaughtUp));
        NodeId[] wanted = [.. topology.ReplicasOf(held.Id)];
        var step = MoveStep.Next(group, wanted, health);

        // A primary that has just been elected may not have applied the newest configuration.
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

    private void Remember(LocalReplica held, Topology topology)
    {
        var group = held.Status.Configuration;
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
            case MoveStep.Add when topology.IsPaused && !HasLostCopies(group, topology):
                break;
            case MoveStep.Add add:
                var added = new Member(add.Node, topology.Find(add.Node)!.Incarnation, ReplicaId.None);
                held.Shard.Post(ShardEvent.Reconfigure(held.Id, ConfigurationChange.AddLearner(added), group.Index));
                break;
            case MoveStep.HandOver handover:
                HandOver(held, handover);
                break;
        }
    }

    /// <summary>
    /// Whether a voter is gone for good, because its node has begun anew or was lost. The others make up for that during a pause, too. Otherwise one more
    /// failure would stop the partition, however long the pause is.
    /// </summary>
    private static bool HasLostCopies(RaftConfiguration group, Topology topology) =>
        group.Voters.Count(voter => topology.Find(voter.Node) is not null) < Topology.ReplicasPerPartition;

    /// <summary>Nodes that are well come first. The first node that can takes over, and the later events have no effect.</summary>
    private void HandOver(LocalReplica held, MoveStep.HandOver handover)
    {
        if (context.NowNs < _handOverNs[held.Id.Value]) return;
        _handOverNs[held.Id.Value] = context.NowNs + HandOverPauseNs;
        foreach (var node in handover.To.OrderBy(node => heartbeats.ConditionOf(node))) held.Shard.Post(ShardEvent.Transfer(held.Id, node));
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
            Obstacle = wait is { For: MoveObstacle.Copying } && copies.StateOf(held.Id, wait.Node).BlockedReason is not MoveObstacle.None and var why ? why : wait?.For ?? MoveObstacle.None,
            WaitsFor = wait?.Node.Value ?? 0,
            VotersIndex = group.Index.Value,
        };
    }

    /// <summary>Null if the node has everything.</summary>
    private long? CopiedTo(LocalReplica held, RaftConfiguration group, NodeId node) =>
        held.Status.Members.Any(member => member.HasAnswered && member.Replica == group.ReplicaOn(node)) ? null : copies.StateOf(held.Id, node).SentBytes;
}
