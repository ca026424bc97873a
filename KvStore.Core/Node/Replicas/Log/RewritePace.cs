namespace KvStore.Core.Node.Replicas.Log;

/// <summary>
/// Records that are needed for long would keep all of the log behind them. So they are written again at its end, and the log in between can be dropped. This
/// says how often.
/// </summary>
/// <remarks>
/// What is written again does not count as written. Otherwise two partitions whose records exceed the log's budget would move each other to the end for ever.
/// </remarks>
internal sealed class RewritePace(Shard shard)
{
    /// <summary>How many bytes the rest of the node must write before this happens again.</summary>
    private readonly long _pauseBytes = shard.Context.Options.WalRetentionBytes / 2;

    private long _notBeforeBytes;

    public bool IsDue => WrittenBytes >= _notBeforeBytes;

    private long WrittenBytes => shard.Log.Wal.Statistics.BytesWritten - Volatile.Read(ref shard.Context.LogBytesWrittenAgain);

    public void Pause() => _notBeforeBytes = WrittenBytes + _pauseBytes;

    /// <summary>So many bytes are written again.</summary>
    public void Count(int bytes) => Interlocked.Add(ref shard.Context.LogBytesWrittenAgain, bytes);
}
