namespace KvStore.Core.Storage;

/// <summary>
/// What the engine demands from the senders of writes. They must check it before a write enters the log, because the engine applies everything that
/// is in the log.
/// </summary>
internal enum WritePressure
{
    None,

    /// <summary>Flush or compaction is behind. Delay writes a little.</summary>
    SlowDown,

    /// <summary>Memory or level 0 has reached its bound. Refuse writes as overloaded.</summary>
    Stall,

    /// <summary>Free space is below the reserve. Refuse writes as disk_full.</summary>
    DiskFull,
}
