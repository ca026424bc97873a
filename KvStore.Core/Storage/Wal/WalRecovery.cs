using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// The result of opening a log. <see cref="Log"/> is null if the log is corrupt before its tail. Then no file was changed, everything that was
/// replayed is void, and the node must not vote with this log.
/// </summary>
internal sealed record WalRecovery(WriteAheadLog? Log, WalRecoveryReport Report)
{
    /// <summary>Replays the segments that were skipped. Null if there are none.</summary>
    public RetainedWal? History { get; init; }
}

/// <summary>What recovery found.</summary>
internal sealed record WalRecoveryReport
{
    /// <summary>The segments that were replayed. 0 for a new log.</summary>
    public required int SegmentsRead { get; init; }

    public required long BytesRead { get; init; }

    public required long RecordsRead { get; init; }

    /// <summary>The first LSN that the log still holds, unless it is above <see cref="LastLsn"/>.</summary>
    public required Lsn FirstLsn { get; init; }

    /// <summary>The last LSN of the recovered log.</summary>
    public required Lsn LastLsn { get; init; }

    /// <summary>How many bytes behind the last whole batch were not zero. They are the unsynced tail of a crash, and are cut off.</summary>
    public required long TornBytes { get; init; }

    /// <summary>Null unless the log is corrupt before its tail.</summary>
    public required WalCorruption? Corruption { get; init; }
}

/// <summary>
/// Corruption of records that were durable, or may have been. They are never cut off, and the replicas of this node must be copied from others.
/// </summary>
/// <param name="Path">The file.</param>
/// <param name="Offset">Where in the file the first corrupt batch or header starts.</param>
/// <param name="From">The first LSN that cannot be read.</param>
/// <param name="KnownDurable">The highest LSN that the log says was durable. Below <paramref name="From"/>, if it says nothing of what cannot be read.</param>
/// <param name="What">For the operator.</param>
internal sealed record WalCorruption(string Path, long Offset, Lsn From, Lsn KnownDurable, string What)
{
    public override string ToString() => KnownDurable < From
        ? $"{Path} at {Offset}: {What}; records from LSN {From} on may be lost"
        : $"{Path} at {Offset}: {What}; LSN {From} to at least {KnownDurable} were durable and cannot be read";
}

/// <summary>The files belong to another node or cluster, or a newer release wrote them. Nothing was changed.</summary>
internal sealed class WalRefusedException(string message) : Exception(message)
{
    public static WalRefusedException Unknown(WalRecordType type, Lsn lsn) =>
        new($"the log holds a record of type {(byte)type} at LSN {lsn}, which this release does not know: install the newer release that wrote it");
}

/// <summary>The log has stopped after a failed write or sync. The inner exception is the cause.</summary>
internal sealed class WalFailedException(Exception cause) : IOException($"the write-ahead log has failed: {cause.Message}", cause);
