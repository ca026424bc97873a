using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>The state that a Raft group must never forget. <paramref name="Vote"/> is a replica id, or 0 for none.</summary>
internal readonly record struct HardStateRecord(Term Term, ulong Vote, LogIndex Commit);
