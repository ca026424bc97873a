namespace KvStore.Core.Raft;

/// <summary>The changes a group can make to its own configuration.</summary>
internal enum ConfigurationChangeKind : byte
{
    /// <summary>Adds a member that receives the log and does not vote.</summary>
    AddLearner = 1,

    /// <summary>Removes a learner.</summary>
    RemoveLearner,

    /// <summary>Starts a change to another set of voters. From now on a decision needs a majority of both sets.</summary>
    EnterJoint,

    /// <summary>Ends this change. From now on only the new set decides. Voters that are not in it become learners.</summary>
    LeaveJoint,
}
