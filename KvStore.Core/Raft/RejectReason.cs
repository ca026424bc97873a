namespace KvStore.Core.Raft;

/// <summary>Why a reply refuses. None means that it does not. The numbers are on the wire.</summary>
internal enum RejectReason : byte
{
    None,

    /// <summary>Votes: the replica has a live leader in its own term, or is that leader.</summary>
    LeaderAlive,

    /// <summary>Votes: the candidate's log is older than the voter's (Raft paper, 5.4.1).</summary>
    LogBehind,

    /// <summary>Votes: the voter has already voted in this term, or the term is over.</summary>
    AlreadyVoted,

    /// <summary>Appends: the entry before the first one sent is not in the log, or the sender's term is over.</summary>
    LogMismatch,

    /// <summary>Appends: the receiver cannot take more entries now.</summary>
    Busy,
}
