using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// What must survive a crash in addition to the log: the term, and the replica that got the vote in it (None if this replica has not voted). The commit index
/// only saves work (Raft paper, figure 2).
/// </summary>
internal readonly record struct HardState(Term Term, ReplicaId Vote, LogIndex Commit);
