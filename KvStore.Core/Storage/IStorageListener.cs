using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>
/// What the engine reports. The calls come from background threads, or from the thread that found the fact. Implementations must not block.
/// </summary>
internal interface IStorageListener
{
    /// <summary>Entries of the partition up to <c>durable.Index</c> are durable in tables, so the log may drop them.</summary>
    void OnFlushed(PartitionId p, AppliedState durable);

    /// <summary>A write or a sync failed. Nothing can be made durable any more, so the node must stop.</summary>
    void OnFailed(Exception cause);

    /// <summary>A table is corrupt. <paramref name="p"/> is null if the partition is not known.</summary>
    void OnCorruption(CorruptionException e, PartitionId? p);

    /// <summary>Called each second while the disk is short of space, and once with 0 when it has enough again.</summary>
    /// <param name="missingBytes">How much space must become free before writes are accepted again.</param>
    void OnSpaceMissing(long missingBytes);
}
