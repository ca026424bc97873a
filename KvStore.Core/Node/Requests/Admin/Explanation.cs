using KvStore.Core.Health;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Puts into words what this node knows of a key.</summary>
internal sealed class Explanation(NodeContext node, LocalReads reads, Heartbeats heartbeats, HealthReporter health)
{
    /// <summary>See <see cref="Coordinator.IsLockedOut"/>.</summary>
    public const string LockedOut = "a majority of the members uses a different cluster key than this node, so a fast write here would never be merged";

    private const string StoresNothing = "cannot store anything";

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

    public ExplainReply Of(PartitionId partition, ReadOnlySpan<byte> key, IReadOnlyList<ExplainReplica> replicas, bool isLockedOut)
    {
        var leader = heartbeats.LeaderHint(partition);
        var seen = health.Health;
        var members = seen?.Members.ToDictionary(member => member.Member.Node) ?? [];
        var reach = reads.ReachOf(
            partition, voter =>
                heartbeats.IsReachable(voter) && members.GetValueOrDefault(voter.Value) is not { State: HealthState.Forgetful or HealthState.Stranger });
        var quorum = !reach.IsMajority
            ? new ExplainVerdict(false, reach.Refusal)
            : leader.IsNone ? new ExplainVerdict(false, "the partition has no primary at the moment")
            : new ExplainVerdict(true, $"{node.Topology.NameOf(leader)} is primary and {reach.Live} of {reach.Voters} replicas can be reached");
        var storing = reads.ReachOf(partition, voter => !reach.Missing.Contains(voter) && BlockedReasonOf(voter, members) != StoresNothing);
        var refusal = !leader.IsNone && BlockedReasonOf(leader, members) is { } blockedReason
            ? $"{node.Topology.NameOf(leader)} is primary and {blockedReason}"
            : null;
        return new ExplainReply
        {
            Hash = KeyPartition.HashOf(key),
            Partition = partition.Value,
            PartitionCount = (uint)node.Topology.PartitionCount,
            RingPosition = KeyPartition.StartOf(partition.Value, node.Topology.PartitionCount),
            Leader = leader.Value,
            Replicas = [.. replicas.Select(replica => members.GetValueOrDefault(replica.Node) is { IsWell: false, State: not HealthState.Down } unhealthy
                && replica is { Reachable: true, Reason: "" } ? replica with { Reason = unhealthy.Findings[0].What } : replica)],

            // An unhealthy node still answers. One that holds no replica, or whose replica has halted, reports no role.
            LocalRead = replicas.Any(replica => replica is { Reachable: true, Role: not ReplicaRole.Unknown })
                ? new ExplainVerdict(true, leader.IsNone ? "answered by any replica, because no primary is known"
                    : "answered by the primary, or by another replica if it cannot be reached")
                : new ExplainVerdict(false, reach.Live > 0 ? "no node that can be reached has a replica that works" : "no replica can be reached"),
            QuorumRead = quorum,
            StrongWrite = !quorum.Possible ? quorum
                : refusal is not null ? new ExplainVerdict(false, refusal)
                : seen?.IsUndecided(partition.Value) == true ? new ExplainVerdict(false, "fewer than two of the partition's replicas can store writes")
                : storing.Live < reach.Live
                    ? new ExplainVerdict(storing.IsMajority,
                        $"{node.Topology.NameOf(leader)} is primary and {storing.Live} of {storing.Voters} replicas can store writes")
                : quorum,
            FastWrite = refusal is not null ? new ExplainVerdict(false, refusal)
                : !leader.IsNone ? new ExplainVerdict(true, $"{node.Topology.NameOf(leader)} is primary and answers when its own log has the write")
                : isLockedOut ? new ExplainVerdict(false, LockedOut)
                : !replicas.Any(replica =>
                    replica is { Reachable: true, Role: not ReplicaRole.Unknown } && BlockedReasonOf(new NodeId(replica.Node), members) is null)
                    ? new ExplainVerdict(false, "no replica that can be reached can store writes")
                : reach.IsMajority ? new ExplainVerdict(true, "after a primary has been elected")
                : new ExplainVerdict(true, "one replica takes it without a primary; it is merged later, and may lose against another write"),
        };
    }

    /// <summary>Why a node takes no writes, as a clause that follows its name. Null if it takes them.</summary>
    private string? BlockedReasonOf(NodeId replica, Dictionary<ushort, MemberHealth> members) =>
        members.GetValueOrDefault(replica.Value) is { State: HealthState.NotStoring } ? StoresNothing
        : heartbeats.ConditionOf(replica).HasFlag(NodeCondition.DiskFull) ? "has a full disk"
        : null;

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
