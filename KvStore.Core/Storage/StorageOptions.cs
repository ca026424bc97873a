namespace KvStore.Core.Storage;

/// <summary>Budgets and sizes of a node's storage engine, in bytes unless the name says otherwise.</summary>
internal sealed record StorageOptions
{
    /// <summary>
    /// When the memtables of all partitions together reach this size, they are frozen and flushed. Meanwhile new ones may use as much again.
    /// </summary>
    public long MemTableBytes { get; init; } = 32L << 20;

    /// <summary>
    /// The memtables are also flushed after this much log, or four times <see cref="MemTableBytes"/> if that is more, because a start replays the log since
    /// the last flush. The log can grow faster than the memtables, because each sync fills up its last page.
    /// </summary>
    public long LoggedBytesPerFlush { get; init; } = 128L << 20;

    /// <summary>The cache for blocks of tables, including indexes and filters.</summary>
    public long BlockCacheBytes { get; init; } = 128L << 20;

    /// <summary>Below level 0, a table ends when it reaches this size, and another begins.</summary>
    public long TableBytes { get; init; } = 32L << 20;

    /// <summary>Such a table also ends at this number of records, so that its filter (ten bits for each) stays small in the cache.</summary>
    public long TableRecords { get; init; } = 256 << 10;

    /// <summary>The most that the level below level 0 should hold.</summary>
    public long BaseLevelBytes { get; init; } = 256L << 20;

    /// <summary>
    /// With this many tables, level 0 is merged downwards. From three times the number on, writes are slowed, and at ten times they stall.
    /// </summary>
    public int Level0CompactionTables { get; init; } = 4;

    /// <summary>How many compactions may run at once.</summary>
    public int CompactionLanes { get; init; } = 2;

    /// <summary>Compaction writes no faster than this unless it is behind; 0 for no limit.</summary>
    public long CompactionBytesPerSecond { get; init; } = 200L << 20;

    /// <summary>Below this much free space, writes are refused. Compaction and deletion may still use it.</summary>
    public long ReservedSpaceBytes { get; init; } = 256L << 20;

    /// <summary>Space that is reserved in advance, and given up if the disk becomes full nevertheless. 0 for none.</summary>
    public long BallastBytes { get; init; } = 64L << 20;

    /// <summary>Level 0 may collect this many tables in a <see cref="Compaction.WriteBurst"/>.</summary>
    internal int Level0BurstTables { get; init; } = 32;

    /// <summary>A flush or a compaction handles about this much before it yields its thread.</summary>
    internal long StepBytes { get; init; } = 1L << 20;

    /// <summary>Overwrites freed memory, so that a reader that uses it too late is detected. For tests.</summary>
    internal bool PoisonFreedMemory { get; init; }
}
