using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Moves;

/// <summary>What a primary does next, so that its group gets the members that the topology document wants.</summary>
internal abstract record MoveStep
{
    private const int FullGroup = 3;

    /// <summary>The voters are the wanted nodes, and nobody else is a member.</summary>
    public sealed record Settled : MoveStep;

    /// <summary>Changes the configuration.</summary>
    public sealed record Change(ConfigurationChange To) : MoveStep;

    /// <summary>Adds a learner on a node.</summary>
    public sealed record Add(NodeId Node) : MoveStep;

    /// <summary>The primary is about to leave the group. So one of these nodes must take over first. It then continues the move.</summary>
    public sealed record HandOver(ImmutableArray<NodeId> To) : MoveStep;

    /// <summary>Nothing can be done now.</summary>
    /// <param name="Node">Waits for this node.</param>
    public sealed record Wait(MoveObstacle For, NodeId Node) : MoveStep;

    /// <summary>
    /// The next step from what is to what is wanted. A pure function, which needs no memory: the configuration says how far the move is, so the next
    /// primary continues where this one ended.
    /// </summary>
    /// <param name="group">As the primary has applied it.</param>
    /// <param name="wanted">The nodes that the document names, the preferred one first.</param>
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
    /// A learner becomes a voter, and one unwanted voter goes. A dead one goes first. A live one goes only while all others are up and have all data: if
    /// one of them has not, and the new voter dies in the joint configuration, no majority can store anything, although two of the old voters can.
    /// </summary>
    private static MoveStep Replace(RaftConfiguration group, Member learner, IReadOnlyList<NodeId> wanted, GroupHealth health)
    {
        var voters = group.Voters.Add(learner);
        if (voters.Length > FullGroup)
        {
            var unwanted = group.Voters.Where(voter => !wanted.Contains(voter.Node));
            var replaced = unwanted.MinBy(voter => (health.IsUp(voter.Node), health.HasAll(voter), voter.Node == health.Self));
            foreach (var voter in group.Voters)
                if (health.IsUp(replaced.Node) && voter != replaced && !health.HasAll(voter)) return new Wait(MoveObstacle.VoterIsBehind, voter.Node);
            voters = voters.Remove(replaced);
        }

        return LeadTo(group, voters, ConfigurationChange.EnterJoint(voters), health);
    }

    /// <summary>The change that leads to these voters. A primary that is none of them hands over to one that stays.</summary>
    private static MoveStep LeadTo(RaftConfiguration group, ImmutableArray<Member> voters, ConfigurationChange change, GroupHealth health)
    {
        if (voters.Any(voter => voter.Node == health.Self)) return new Change(change);
        ImmutableArray<NodeId> staying = [.. voters.Where(voter => group.IsVoter(voter.Replica)).Select(voter => voter.Node)];
        return staying.Any(health.IsUp) ? new HandOver([.. staying.Where(health.IsUp)]) : new Wait(MoveObstacle.VoterIsBehind, staying[0]);
    }
}

/// <summary>What a primary knows about its group.</summary>
/// <param name="Self">Its node.</param>
/// <param name="IsUp">Whether a node is a member of the cluster, and is heard.</param>
/// <param name="HasCaughtUp">Whether another member holds everything durably that the primary's log held a second ago.</param>
internal sealed record GroupHealth(NodeId Self, Func<NodeId, bool> IsUp, Func<ReplicaId, bool> HasCaughtUp)
{
    /// <summary>Whether a voter would store the next entry at once. One that has just returned may need hours until then.</summary>
    public bool HasAll(Member voter) => voter.Node == Self || (IsUp(voter.Node) && HasCaughtUp(voter.Replica));
}
