namespace KvStore.Core.Storage.Wal;

/// <summary>Totals since the log was opened.</summary>
internal readonly record struct WalStatistics(long Batches, long BytesWritten, long SegmentsOpened, long SegmentsRecycled);
