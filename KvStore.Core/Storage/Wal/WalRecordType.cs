namespace KvStore.Core.Storage.Wal;

/// <summary>What a record of the log says. The numbers are on disk and never change their meaning.</summary>
internal enum WalRecordType : byte
{
    /// <summary>A Raft log entry: term, index, data.</summary>
    Entry = 1,

    /// <summary>Term, vote and commit index of a group.</summary>
    HardState = 2,

    /// <summary>The entries from an index on are cut from the group's log.</summary>
    Truncate = 3,

    /// <summary>
    /// A fast write that is not in the group's log: no primary took it, or its entry was truncated. Kept until a <see cref="DetachedRelease"/> covers its LSN.
    /// </summary>
    DetachedWrite = 4,

    /// <summary>The group's detached writes up to an LSN are no longer needed.</summary>
    DetachedRelease = 5,

    /// <summary>A snapshot was installed: the group's log restarts after its (index, term), whatever it held.</summary>
    AppliedSnapshot = 6,

    /// <summary>
    /// The node no longer holds the partition. No entry or hard state before this record concerns it. Detached writes stay until they are released.
    /// </summary>
    PartitionDropped = 7,
}
