using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// What the driver has promised a leader on behalf of this replica: not to help elect another one for a while. The
/// leader's read lease rests on that (thesis, 6.4.1).
/// </summary>
internal interface IPromise
{
    /// <summary>Whether a promise stands now.</summary>
    bool Stands { get; }

    /// <summary>False if a promise forbids a vote in this term. After true, no earlier term gets a promise.</summary>
    /// <param name="isTransfer">The leader of the term before has asked for this election.</param>
    bool TryVote(Term term, bool isTransfer);
}
