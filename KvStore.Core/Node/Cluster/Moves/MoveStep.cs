using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>A leader's next step towards the group members that the topology wants. <see cref="ReplicaMover"/> explains moves.</summary>
internal abstract record MoveStep
{
    private const int FullGroup = 3;

    /// <summary>The voters are the wanted nodes, and the group has no other members.</summary>
    public sealed record Settled : MoveStep;

    /// <summary>Changes the configuration.</summary>
    public sealed record Change(ConfigurationChange To) : MoveStep;

    /// <summary>Adds a learner on a node.</summary>
    public sealed record Add(NodeId Node) : MoveStep;

    /// <summary>The leader is about to leave the group, so one of these nodes must take over first. The new leader continues the move.</summary>
    public sealed record HandOver(ImmutableArray<NodeId> To) : MoveStep;

    /// <summary>Nothing can be done now.</summary>
    /// <param name="Node">The node for which the move waits.</param>
    public sealed record Wait(MoveObstacle For, NodeId Node) : MoveStep;

    /// <summary>
    /// Returns the next step from the current configuration to the wanted one. The function is pure: the configuration records the move's progress, so a new
    /// leader continues where the last one stopped.
    /// </summary>
    /// <param name="group">The configuration that the leader has applied.</param>
    /// <param name="wanted">The nodes that the topology names, the preferred one first.</param>
    public static MoveStep Next(RaftConfiguration group, IReadOnlyList<NodeId> wanted, GroupHealth health)
    {
        if (group.IsJoint) return LeadTo(group, group.Voters, ConfigurationChange.LeaveJoint(), health);

        // Beside a single voter, a learner may have the only other copy that is left (OrphanedReplica).
        foreach (var learner in group.Learners)
            if (group.Voters.Length > 1 && !wanted.Contains(learner.Node)) return new Change(ConfigurationChange.RemoveLearner(learner));
        var missing = wanted.Where(node => !group.Voters.Any(voter => voter.Node == node)).ToList();
        if (missing.Count == 0) return new Settled();
        MoveStep? wait = null;
        foreach (var learner in group.Learners)
        {
            if (!health.IsUp(learner.Node) || !health.HasCaughtUp(learner.Replica)) continue;
            var step = Replace(group, learner, wanted, health);
            if (step is not Wait) return step;
            wait = step;
        }

        foreach (var node in missing)
            if (group.ReplicaOn(node) is null && health.IsUp(node)) return new Add(node);
        return wait ?? missing.Select(node => new Wait(health.IsUp(node) ? MoveObstacle.Copying : MoveObstacle.NodeIsDown, node)).MinBy(each => each.For)!;
    }

    /// <summary>
    /// Promotes a learner and removes one unwanted voter, preferably a dead one. A live voter is removed only while all others are up and have all data.
    /// Otherwise, if the new voter failed during joint consensus, no majority could commit, although two of the old voters could. Among live voters, one
    /// in the learner's zone goes first, so that no zone ever has more voters than before or after the move.
    /// </summary>
    private static MoveStep Replace(RaftConfiguration group, Member learner, IReadOnlyList<NodeId> wanted, GroupHealth health)
    {
        var voters = group.Voters.Add(learner);
        if (voters.Length > FullGroup)
        {
            var unwanted = group.Voters.Where(voter => !wanted.Contains(voter.Node));
            var replaced = unwanted.MinBy(voter => (
                health.IsUp(voter.Node), health.ZoneOf(voter.Node) != health.ZoneOf(learner.Node), health.HasAll(voter), voter.Node == health.Self));
            foreach (var voter in group.Voters)
                if (health.IsUp(replaced.Node) && voter != replaced && !health.HasAll(voter)) return new Wait(MoveObstacle.VoterIsBehind, voter.Node);
            voters = voters.Remove(replaced);
        }

        return LeadTo(group, voters, ConfigurationChange.EnterJoint(voters), health);
    }

    /// <summary>Returns the change that leads to these voters. A leader that is not among them first transfers leadership to one that stays.</summary>
    private static MoveStep LeadTo(RaftConfiguration group, ImmutableArray<Member> voters, ConfigurationChange change, GroupHealth health)
    {
        if (voters.Any(voter => voter.Node == health.Self)) return new Change(change);
        ImmutableArray<NodeId> staying = [.. voters.Where(voter => group.IsVoter(voter.Replica)).Select(voter => voter.Node)];
        return staying.Any(health.IsUp) ? new HandOver([.. staying.Where(health.IsUp)]) : new Wait(MoveObstacle.VoterIsBehind, staying[0]);
    }
}

/// <summary>What a leader knows about its group.</summary>
/// <param name="Self">The leader's node.</param>
/// <param name="IsUp">Whether a node is a live member of the cluster.</param>
/// <param name="HasCaughtUp">Whether another replica has durably stored everything that the leader's log held a second ago.</param>
internal sealed record GroupHealth(NodeId Self, Func<NodeId, bool> IsUp, Func<ReplicaId, bool> HasCaughtUp)
{
    public Func<NodeId, string?> ZoneOf { get; init; } = _ => "";

    /// <summary>Whether a voter would store the next entry at once. One that has just returned may need hours until then.</summary>
    public bool HasAll(Member voter) => voter.Node == Self || (IsUp(voter.Node) && HasCaughtUp(voter.Replica));
}
