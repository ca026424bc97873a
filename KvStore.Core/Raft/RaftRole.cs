namespace KvStore.Core.Raft;

/// <summary>What a replica does in its group.</summary>
internal enum RaftRole : byte
{
    Follower,

    /// <summary>Asks whether it could win an election, without changing any term (Ongaro's thesis, 9.6).</summary>
    PreCandidate,

    Candidate,
    Leader,

    /// <summary>A follower that does not vote, according to its configuration. It receives entries and never campaigns.</summary>
    Learner,
}
