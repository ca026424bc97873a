using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// What the leader knows about a follower: entries up to <paramref name="Match"/> are durable there, entries from <paramref name="Next"/> on are not
/// sent yet, and <paramref name="InflightBytes"/> are sent but not acknowledged.
/// </summary>
/// <param name="HasForgotten">Its log lacks entries that it had acknowledged.</param>
/// <param name="StoredMs">When it last acknowledged something new. 0 = not yet to this leader.</param>
internal readonly record struct Progress(LogIndex Match, LogIndex Next, ProgressState State, int InflightBytes, bool HasForgotten, long StoredMs);
