using KvStore.Core.Node.Entries;
using KvStore.Core.Node.Peers;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Shared;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>Puts into words what this node knows of a key.</summary>
internal sealed class Explanation(NodeContext node, LocalReads reads, Heartbeats heartbeats, ClusterWatch watch)
{
    /// <summary>A replica that cannot say what it has.</summary>
    /// <param name="reason">A clause that follows its name.</param>
    public ExplainReplica Unknown(NodeId replica, string reason, bool isReachable) => new()
    {
        Node = replica.Value,
        Name = node.Topology.Find(replica)?.Name ?? "",
        Zone = node.Topology.Find(replica)?.Zone ?? "",
        Reachable = isReachable,
        Reason = reason,
    };

    public ExplainReply Of(PartitionId partition, ReadOnlySpan<byte> key, IReadOnlyList<ExplainReplica> replicas)
    {
        var leader = heartbeats.LeaderHint(partition);
        var seen = watch.Health;
        var members = seen?.Members.ToDictionary(member => member.Member.Node) ?? [];
        var reach = reads.ReachOf(
            partition, voter => heartbeats.IsReachable(voter) && members.GetValueOrDefault(voter.Value) is not { State: HealthState.Forgetful or HealthState.Stranger });
        var quorum = !reach.IsMajority
            ? new ExplainVerdict(false, reach.Refusal)
            : leader.IsNone ? new ExplainVerdict(false, "the partition has no primary at the moment")
            : new ExplainVerdict(true, $"{node.Topology.NameOf(leader)} is primary and {reach.Live} of {reach.Voters} replicas can be reached");
        return new ExplainReply
        {
            Hash = KeyPartition.HashOf(key),
            Partition = partition.Value,
            PartitionCount = (uint)node.Topology.PartitionCount,
            RingPosition = KeyPartition.StartOf(partition.Value, node.Topology.PartitionCount),
            Leader = leader.Value,
            Replicas = [.. replicas.Select(replica => members.GetValueOrDefault(replica.Node) is { IsWell: false, State: not HealthState.Down } sick && replica is { Reachable: true, Reason: "" } ? replica with { Reason = sick.Findings[0].What } : replica)],

            // A sick node still answers. One that holds no replica, or has halted, says nothing of a role.
            LocalRead = replicas.Any(replica => replica is { Reachable: true, Role: not ReplicaRole.Unknown })
                ? new ExplainVerdict(true, leader.IsNone ? "answered by any replica, because no primary is known" : "answered by the primary, or by another replica if it cannot be reached")
                : new ExplainVerdict(false, reach.Live > 0 ? "no node that can be reached has a replica that works" : "no replica can be reached"),
            QuorumRead = quorum,
            StrongWrite = !quorum.Possible ? quorum
                : heartbeats.ConditionOf(leader).HasFlag(NodeCondition.DiskFull) ? new ExplainVerdict(false, $"{node.Topology.NameOf(leader)} is primary and has a full disk")
                : seen?.IsUndecided(partition.Value) == true ? new ExplainVerdict(false, "fewer than two of the partition's replicas can store writes")
                : quorum,
        };
    }

    public ExplainReplica Here(PartitionId partition, ReadOnlySpan<byte> key)
    {
        var member = node.Member;
        if (reads.Status(partition) is not { } status) return Unknown(node.Self, "does not hold the partition", isReachable: true);
        if (status.Halt is { } halt) return Unknown(node.Self, $"has halted: {halt.Cause.Message}", isReachable: true);
        var seen = status.Read();
        var baseNs = reads.BaseNs(partition);
        using var view = reads.PinAny(partition);
        var found = view.TryGet(key, includeOverlay: true, out var info);
        var live = found && !info.IsDead(node.Clock.ExpiryNowMs(view.LogTime));
        return new ExplainReplica
        {
            Node = node.Self.Value,
            Name = member.Name,
            Zone = member.Zone,
            Reachable = true,
            LeaderKnown = !seen.Leader.IsNone,
            Role = seen.Role switch
            {
                RaftRole.Leader => ReplicaRole.Primary,
                RaftRole.Follower => ReplicaRole.Replica,
                RaftRole.Learner => ReplicaRole.Learner,
                _ => ReplicaRole.Candidate,
            },
            Term = seen.Term.Value,
            AppliedIndex = seen.Applied.Value,
            LastIndex = seen.LastIndex.Value,
            CommitIndex = seen.Commit.Value,
            Found = live,
            Tombstone = found && !live,
            Revision = found ? info.Revision.ToWire() : WireRevision.None,
            ExpiresAtMs = found && info.ExpiresAtMs != 0 ? (ulong)info.ExpiresAtMs : null,
            StalenessMs = (ulong?)Staleness.BoundMs(baseNs, node.NowNs),
            DetachedWrites = (uint)status.DetachedWrites,
        };
    }
}
