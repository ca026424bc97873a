using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Receives the events of the WAL. All calls come from threads of the log. They must not block or throw, and should only post an event to the owner.
/// </summary>
internal interface IWalListener
{
    /// <summary>Everything up to <paramref name="through"/> survives a power cut. Strictly increasing.</summary>
    void OnDurable(Lsn through);

    /// <summary>A write or sync failed. Nothing becomes durable any more; the node must stop. Called once.</summary>
    void OnFailed(Exception cause);

    /// <summary>A segment has left the log: per partition, entries at or below the index can no longer be read.</summary>
    void OnSegmentRecycled(IReadOnlyDictionary<PartitionId, LogIndex> lastGone);

    /// <summary>
    /// The log exceeds its budget, and its oldest segment has entries that are not in synced tables. Names the last of them for each partition. The
    /// call repeats whenever the log grows or a flush has ended.
    /// </summary>
    void OnSpaceWanted(IReadOnlyDictionary<PartitionId, LogIndex> lastEntries);

    /// <summary>One batch was written and synced. For metrics.</summary>
    void OnSync(long durationNs, int records, int bytes);
}
