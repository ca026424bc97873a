using System.Collections.Immutable;
using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// One step from a configuration to the next. Voters change only through a joint configuration (Raft paper, section 6), so every majority of the one
/// meets every majority of the other. The log entry holds the resulting configuration, not the step.
/// </summary>
/// <remarks>
/// A replaced voter first becomes a learner, and is removed by an entry of its own. Its data may go only when the end of the joint configuration is
/// sure to be known: a log that holds the removal proves that (<see cref="ReplicaLog"/>). Without this, two of three voters could come back from a
/// power cut with a joint configuration that needs the replaced one.
/// </remarks>
internal readonly record struct ConfigurationChange
{
    private ConfigurationChange(ConfigurationChangeKind kind, Member member, ImmutableArray<Member> voters)
    {
        Kind = kind;
        Member = member;
        Voters = voters;
    }

    public ConfigurationChangeKind Kind { get; }

    /// <summary>The learner that is added or removed.</summary>
    public Member Member { get; }

    /// <summary>The voters that EnterJoint leads to.</summary>
    public ImmutableArray<Member> Voters { get; }

    public static ConfigurationChange AddLearner(Member member) => new(ConfigurationChangeKind.AddLearner, member, []);

    public static ConfigurationChange RemoveLearner(Member member) => new(ConfigurationChangeKind.RemoveLearner, member, []);

    public static ConfigurationChange EnterJoint(params ImmutableArray<Member> voters) =>
        new(ConfigurationChangeKind.EnterJoint, default, voters);

    public static ConfigurationChange LeaveJoint() => new(ConfigurationChangeKind.LeaveJoint, default, []);

    /// <summary>Why <paramref name="change"/> cannot follow <paramref name="current"/>, in words for the operator. Null if it can.</summary>
    public static string? Refusal(RaftConfiguration current, ConfigurationChange change)
    {
        if (current.IsEmpty) return "the group has no configuration yet";
        var replica = change.Member.Replica;
        if (change.Kind == ConfigurationChangeKind.LeaveJoint) return current.IsJoint ? null : "the configuration is not joint";
        if (current.IsJoint) return "a joint configuration must be left first";
        return change.Kind switch
        {
            ConfigurationChangeKind.AddLearner when replica.IsNone => "a member needs a replica id",
            ConfigurationChangeKind.AddLearner when current.Contains(replica) => $"{replica} is a member already",
            ConfigurationChangeKind.AddLearner when current.Members.Count() == RaftConfiguration.MaxMembers => "too many members",
            ConfigurationChangeKind.AddLearner => null,
            ConfigurationChangeKind.RemoveLearner => current.Learners.Contains(change.Member) ? null : $"{replica} is not a learner",
            ConfigurationChangeKind.EnterJoint => JointRefusal(current, change.Voters),
            _ => "unknown kind of change",
        };
    }

    /// <summary>
    /// The configuration after the change; its index is 0 until the entry has one (<see cref="RaftConfiguration.At"/>). The change must not be refused.
    /// </summary>
    public static RaftConfiguration Apply(RaftConfiguration current, ConfigurationChange change)
    {
        if (Refusal(current, change) is { } reason) Invariant.Fail($"configuration change: {reason}");
        var (voters, outgoing, learners) = (current.Voters, current.VotersOutgoing, current.Learners);
        switch (change.Kind)
        {
            case ConfigurationChangeKind.AddLearner:
                learners = learners.Add(change.Member);
                break;
            case ConfigurationChangeKind.RemoveLearner:
                learners = learners.Remove(change.Member);
                break;
            case ConfigurationChangeKind.EnterJoint:
                outgoing = voters;
                voters = change.Voters;
                learners = learners.RemoveAll(m => change.Voters.Contains(m));
                break;
            case ConfigurationChangeKind.LeaveJoint:
                learners = learners.AddRange(outgoing.Where(m => !current.Voters.Contains(m)));
                outgoing = [];
                break;
        }

        return new RaftConfiguration(voters, outgoing, learners, LogIndex.Zero);
    }

    private static string? JointRefusal(RaftConfiguration current, ImmutableArray<Member> voters)
    {
        if (voters.IsDefaultOrEmpty) return "a configuration needs a voter";
        foreach (var voter in voters)
        {
            if (voters.Count(m => m.Replica == voter.Replica) > 1) return $"{voter.Replica} is named twice";
            if (current.Find(voter.Replica) != voter) return $"{voter.Replica} is neither a voter nor a learner";
        }

        return null;
    }
}
