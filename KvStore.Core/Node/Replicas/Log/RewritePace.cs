namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Limits how often long-lived records are rewritten. Such a record would pin all later segments of the WAL, so it is rewritten at the end, and the segments
/// in between can be dropped.
/// </summary>
/// <remarks>
/// Rewritten bytes do not count as written. Otherwise two partitions whose records exceed the WAL's budget would make each other rewrite forever.
/// </remarks>
internal sealed class RewritePace(Shard shard)
{
    /// <summary>How many bytes the rest of the node must write before this happens again.</summary>
    private readonly long _pauseBytes = shard.Context.Options.WalRetentionBytes / 2;

    private long _notBeforeBytes;

    public bool IsDue => WrittenBytes >= _notBeforeBytes;

    private long WrittenBytes => shard.Log.Wal.Statistics.BytesWritten - Volatile.Read(ref shard.Context.LogBytesWrittenAgain);

    /// <param name="pinnedBytes">
    /// The size of all such records. They may exceed the WAL's budget, and their rewrites must not take the whole disk.
    /// </param>
    public void Pause(long pinnedBytes = 0) => _notBeforeBytes = WrittenBytes + Math.Max(_pauseBytes, 2 * pinnedBytes);

    /// <summary>Counts bytes that were rewritten.</summary>
    public void Count(int bytes) => Interlocked.Add(ref shard.Context.LogBytesWrittenAgain, bytes);
}
