using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Receives the content of the log while it is opened, in LSN order, on the opening thread. Payload spans are valid only during the call. The first
/// calls have the hard states from the start of the first replayed segment. Their LSN is the last one before that segment. The
/// records can be read at the given addresses when the log is open.
/// </summary>
internal interface IWalReplay
{
    /// <summary>Entries up to <paramref name="through"/> were in older segments, which were dropped or skipped. Comes with the first hard states.</summary>
    void OnRecycled(PartitionId partition, LogIndex through)
    {
    }

    /// <summary>
    /// Entries up to <paramref name="through"/> that were reported before are in segments beyond the budget. After the start, the log drops them as soon as
    /// they are applied.
    /// </summary>
    void OnSurplus(PartitionId partition, LogIndex through)
    {
    }

    void OnHardState(PartitionId partition, Lsn lsn, HardStateRecord state);

    void OnEntry(PartitionId partition, Term term, LogIndex index, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload);

    /// <summary>Entries from <paramref name="from"/> on that were reported before are gone.</summary>
    void OnTruncate(PartitionId partition, Lsn lsn, LogIndex from);

    /// <summary>All entries of the partition that were reported before are gone. Its log continues after <paramref name="index"/>.</summary>
    void OnAppliedSnapshot(PartitionId partition, Lsn lsn, LogIndex index, Term term);

    /// <summary>Any other record: detached writes and releases, dropped partitions.</summary>
    void OnRecord(WalRecordType type, PartitionId partition, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload);
}
