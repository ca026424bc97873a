using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// What Raft knows about a log entry: its term, its size in bytes as the driver counts it, and whether it changes the configuration. Safety depends
/// on the last one (<see cref="RaftNode.ProposeConfiguration"/>), so the driver keeps it with the entry, on the wire and on disk.
/// </summary>
internal readonly record struct EntryMeta(Term Term, int Size, bool IsConfiguration = false);
