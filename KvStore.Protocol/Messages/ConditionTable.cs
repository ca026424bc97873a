namespace KvStore.Protocol.Messages;

/// <summary>
/// What each <see cref="NodeCondition"/> allows. Code that decides something asks one of these questions, and neither
/// compares nor sorts conditions. With several conditions, all of them must answer yes.
/// </summary>
internal static class ConditionTable
{
    private const bool Yes = true;
    private const bool No = false;

    /// <summary>A condition of a newer release counts as a fault under which the node still works.</summary>
    private static readonly Answers s_unknown = AnswersOf(NodeCondition.Starved);

    /// <summary>Whether the node should get the partitions that prefer it.</summary>
    public static bool ShouldLead(this NodeCondition condition) => All(condition, answers => answers.ShouldLead);

    /// <summary>Whether the node has no fault, so that it may lead where that helps.</summary>
    public static bool MayLead(this NodeCondition condition) => All(condition, answers => answers.MayLead);

    /// <summary>Whether a rebuilt node may take its share back.</summary>
    public static bool MayHoldReplicas(this NodeCondition condition) =>
        All(condition, answers => answers.MayHoldReplicas);

    public static bool TakesWrites(this NodeCondition condition) => All(condition, answers => answers.TakesWrites);

    /// <summary>Whether the node may succeed a leader that stops or is drained.</summary>
    public static bool TakesHandover(this NodeCondition condition) => All(condition, answers => answers.TakesHandover);

    /// <summary>Whether the syncs of the node end in time. Otherwise its disk may hang.</summary>
    public static bool SyncsInTime(this NodeCondition condition) => All(condition, answers => answers.SyncsInTime);

    /// <summary>Whether the node leads as well as any other if each quorum must wait for a disk like its own.</summary>
    public static bool LeadsSlowQuorum(this NodeCondition condition) =>
        All(condition, answers => answers.LeadsSlowQuorum);

    /// <summary>The node with the lowest rank is the best next leader.</summary>
    public static int SuccessorRank(this NodeCondition condition)
    {
        if (condition.ShouldLead()) return 0;
        if (condition.MayLead()) return 1;
        if (!condition.TakesWrites()) return 5;
        if (!condition.SyncsInTime()) return 4;
        return condition.TakesHandover() ? 2 : 3;
    }

    // The switch has no default, so a new condition without a row does not compile. The caller passes only named ones.
#pragma warning disable CS8524
    private static Answers AnswersOf(NodeCondition flag) => flag switch
    {
        NodeCondition.None => new(
            ShouldLead: Yes, MayLead: Yes, MayHoldReplicas: Yes,
            TakesWrites: Yes, TakesHandover: Yes, SyncsInTime: Yes, LeadsSlowQuorum: Yes),
        NodeCondition.SlowerDisk => new(
            ShouldLead: No, MayLead: Yes, MayHoldReplicas: Yes,
            TakesWrites: Yes, TakesHandover: Yes, SyncsInTime: Yes, LeadsSlowQuorum: Yes),
        NodeCondition.Starved or NodeCondition.ClockWrong => new(
            ShouldLead: No, MayLead: No, MayHoldReplicas: No,
            TakesWrites: Yes, TakesHandover: Yes, SyncsInTime: Yes, LeadsSlowQuorum: No),
        NodeCondition.Drained => new(
            ShouldLead: No, MayLead: No, MayHoldReplicas: No,
            TakesWrites: Yes, TakesHandover: No, SyncsInTime: Yes, LeadsSlowQuorum: No),
        NodeCondition.SlowDisk => new(
            ShouldLead: No, MayLead: No, MayHoldReplicas: No,
            TakesWrites: Yes, TakesHandover: Yes, SyncsInTime: No, LeadsSlowQuorum: Yes),
        NodeCondition.DiskFull => new(
            ShouldLead: No, MayLead: No, MayHoldReplicas: No,
            TakesWrites: No, TakesHandover: Yes, SyncsInTime: Yes, LeadsSlowQuorum: No),
        NodeCondition.Leaving => new(
            ShouldLead: No, MayLead: No, MayHoldReplicas: No,
            TakesWrites: No, TakesHandover: No, SyncsInTime: Yes, LeadsSlowQuorum: No),
    };
#pragma warning restore CS8524

    private static bool All(NodeCondition condition, Func<Answers, bool> question)
    {
        for (var left = (uint)condition; left != 0; left &= left - 1)
        {
            var flag = (NodeCondition)(left & ~(left - 1));
            if (!question(Enum.IsDefined(flag) ? AnswersOf(flag) : s_unknown)) return false;
        }

        return true;
    }

    private readonly record struct Answers(
        bool ShouldLead, bool MayLead, bool MayHoldReplicas,
        bool TakesWrites, bool TakesHandover, bool SyncsInTime, bool LeadsSlowQuorum);
}
