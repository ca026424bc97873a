using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// Says what the driver must do at once with the entries of an Append. It drops its log from <paramref name="TruncateFrom"/> on (if not null). Then
/// it appends <paramref name="NewCount"/> of the given entries, from offset <paramref name="FirstNew"/> on. A refused message changes nothing.
/// </summary>
internal readonly record struct AppendDecision(bool Accepted, LogIndex? TruncateFrom, int FirstNew, int NewCount);
