using System.Buffers;
using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// The node's write-ahead log, which is also the Raft log of all its partitions. Any thread may submit records, and they are written by group commit:
/// everything that is waiting goes to the disk as one batch, with one write and one fdatasync, while the next batch fills. A failed write or sync is final: the
/// log reports it once, and accepts nothing more.
/// </summary>
/// <remarks>
/// Submission never waits for the disk, and the log sets no limit. So callers must check <see cref="PendingBytes"/>, and refuse work before they
/// submit it. docs/reference/storage-format.md, 'Write-ahead log', describes format and recovery.
/// </remarks>
internal sealed class WriteAheadLog : IDisposable
{
    private readonly SubmissionQueue _queue;
    private readonly SegmentSet _segments;
    private readonly SegmentSupply _supply;
    private readonly Retention _retention;
    private readonly LogWriter _writer;

    internal WriteAheadLog(SubmissionQueue queue, SegmentSet segments, SegmentSupply supply, Retention retention, LogWriter writer) =>
        (_queue, _segments, _supply, _retention, _writer) = (queue, segments, supply, retention, writer);

    /// <summary>Everything up to this record survives a power cut.</summary>
    public Lsn Durable => _writer.Durable;

    /// <summary>The last record that was submitted.</summary>
    public Lsn LastSubmitted => _queue.LastSubmitted;

    /// <summary>Submitted bytes that are not durable yet. Callers use this for back-pressure.</summary>
    public long PendingBytes => _queue.PendingBytes;

    /// <summary>
    /// When the oldest batch that is not durable yet got its first record (boot-time clock, nanoseconds). 0 if nothing is pending. A node whose disk
    /// hangs must lose its leaders.
    /// </summary>
    public long OldestPendingSinceNs => _queue.OldestPendingSinceNs;

    /// <summary>Returns how long the oldest pending batch has waited for its sync at <paramref name="nowNs"/>, or 0 if nothing is pending.</summary>
    public long PendingSyncNs(long nowNs) => OldestPendingSinceNs is not 0 and var sinceNs ? Math.Max(0, nowNs - sinceNs) : 0;

    /// <summary>
    /// Returns the part of <see cref="PendingSyncNs"/> that the disk's latency explains: a record waits for the sync in
    /// progress, and then for its own. The time that large values need on a narrow, shared volume does not count.
    /// </summary>
    internal long DiskWaitNs(long nowNs)
    {
        const long usualBytes = 2 << 20, nsPerByte = 250;
        return Math.Max(0, PendingSyncNs(nowNs) - QueueWaitNs - (Math.Max(0, _queue.AwaitedBytes - usualBytes) * nsPerByte));
    }

    /// <summary>The rest of <see cref="PendingSyncNs"/>. It grows when more is submitted than the disk can write.</summary>
    internal long QueueWaitNs => OldestPendingSinceNs is not 0 and var sinceNs ? Math.Max(0, _queue.PreviousSyncEndNs - sinceNs) : 0;

    /// <summary>Bytes of the segment files that hold the log.</summary>
    public long SizeBytes => _segments.Bytes;

    /// <summary>How many bytes can certainly be submitted without new space from the file system. On a full disk, a node accepts no more.</summary>
    public long ReservedBytes
    {
        get
        {
            var ready = _supply.ReadyBytes;
            var inSegment = _queue.SpaceInSegment(out var opens);
            return opens switch
            {
                0 => inSegment + ready,
                1 when ready > 0 => inSegment,
                _ => 0,
            };
        }
    }

    public WalStatistics Statistics => _writer.Statistics;

    /// <summary>
    /// Opens the log in a directory, and replays it. Creates the directory if necessary. Only one process may do this at a time, so the caller holds
    /// the directory's lock. <paramref name="scheduler"/> creates the threads of the log.
    /// </summary>
    /// <param name="random">A generator that only the log uses. Clients must not be able to guess what it draws (<see cref="SegmentHeader.Salt"/>).</param>
    /// <param name="applied">
    /// Returns the last entry of a partition that is in synced tables. With it, the replay skips the segments that only followers may need
    /// (<see cref="WalRecovery.History"/>). Without it, the whole log is replayed.
    /// </param>
    /// <returns>The open log, or a report of corruption without a log. In the second case no file was changed.</returns>
    /// <exception cref="WalRefusedException">The files belong to another node or cluster or to a newer release.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static WalRecovery Open(
        IFileSystem fileSystem, string directory, WalOptions options, WalIdentity identity, Prng random, IClock clock, IScheduler scheduler,
        IWalListener listener, IWalReplay replay, Func<PartitionId, LogIndex>? applied = null) =>
        new LogRecovery(fileSystem, directory, options, identity, random).Open(clock, scheduler, listener, replay, applied);

    /// <summary>
    /// Takes over the records of a buffer, and empties it. The records become durable together or not at all, in the order of submission. Any thread.
    /// Allocates nothing.
    /// </summary>
    /// <param name="buffer">The caller's buffer, which it may reuse at once.</param>
    /// <param name="addresses">Receives the address of each record, where it can be read from now on. At least as long as the buffer has records.</param>
    /// <returns>The LSN of the last record. All are durable when <see cref="Durable"/> reaches it.</returns>
    /// <exception cref="WalFailedException">A write or sync has failed before.</exception>
    /// <exception cref="ObjectDisposedException">The log was stopped.</exception>
    public Lsn Submit(WalWriteBuffer buffer, Span<WalAddress> addresses)
    {
        ArgumentNullException.ThrowIfNull(buffer);
        var last = _queue.Submit(buffer, addresses, out var wake);
        if (wake) _writer.WakeFor(buffer.Count);
        buffer.Clear();
        return last;
    }

    /// <summary>Appends the data of an entry to <paramref name="destination"/>. Any thread; reads the disk unless the entry is still pending.</summary>
    /// <returns>The size of the data, or -1 if its segment has been recycled.</returns>
    /// <exception cref="CorruptionException">The entry is not there, or is corrupt.</exception>
    public int Read(WalAddress address, PartitionId expectedPartition, LogIndex expectedIndex, IBufferWriter<byte> destination) =>
        Read(address, SoughtRecord.Entry(expectedPartition, expectedIndex), destination);

    /// <summary>As <see cref="Read(WalAddress, PartitionId, LogIndex, IBufferWriter{byte})"/>, for the operations of a detached write.</summary>
    /// <param name="time">Names the write.</param>
    public int ReadDetachedWrite(WalAddress address, PartitionId partition, ulong time, IBufferWriter<byte> destination) =>
        Read(address, SoughtRecord.DetachedWrite(partition, time), destination);

    /// <summary>The batch with the record at an address. Null if it is not durable, or was too long ago.</summary>
    public BatchTimes? FindBatch(WalAddress address) => _writer.FindBatch(address);

    private int Read(WalAddress address, in SoughtRecord sought, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(destination);
        // A batch leaves the queue only when it can be read from the disk. So an address that is in neither place was never given out.
        if (address.Value >= _writer.ReadableEnd && _queue.TryRead(address, sought, destination, out var size)) return size;
        if (address.Value >= _writer.ReadableEnd) throw new ArgumentException($"{address} is not an address of this log", nameof(address));
        if (_segments.Find(address.Segment) is not { } segment || !segment.TryEnter()) return -1;
        try
        {
            return EntryReader.Read(segment.File, address.Offset, sought, destination);
        }
        finally
        {
            segment.Leave();
        }
    }

    /// <summary>The synced tables hold the partition's state up to <paramref name="through"/>: recovery does not need these entries. Any thread.</summary>
    public void SetApplied(PartitionId partition, LogIndex through)
    {
        _retention.SetApplied(partition, through);
        _writer.RequestRecycling();
    }

    /// <summary>
    /// Keeps the partition's entries from <paramref name="from"/> on, even beyond the budget, while a snapshot goes to a follower. Null ends this.
    /// Any thread.
    /// </summary>
    public void SetWanted(PartitionId partition, LogIndex? from)
    {
        _retention.SetWanted(partition, from);
        if (from is null) _writer.RequestRecycling();
    }

    /// <summary>Drops the segments up to a number as soon as no partition needs them, even within the budget. Any thread.</summary>
    internal void RecycleThrough(ulong segment)
    {
        _retention.UnwantedThrough = segment;
        _writer.RequestRecycling();
    }

    /// <summary>
    /// Tells how much space the disk lacks. Meanwhile the log drops segments that it keeps only for followers, even within its budget. Any thread.
    /// </summary>
    public void SetMissingSpace(long bytes) => _writer.SetMissingSpace(bytes);

    /// <summary>Keeps less log for followers than the options allow. Any thread.</summary>
    /// <param name="maxBytes">A limit that holds whatever is written.</param>
    /// <param name="usefulBytes">A limit that grows by what is written after this call, so that a burst does not displace itself.</param>
    internal void LimitRetention(long maxBytes, long usefulBytes) => _writer.LimitRetention(maxBytes, usefulBytes);

    /// <summary>
    /// Writes everything that was submitted, notes that all of it is durable, and ends the threads. Later submissions throw. Reads still work.
    /// </summary>
    public void Stop()
    {
        _writer.Stop();
        _supply.Dispose();
    }

    /// <summary>As <see cref="Stop"/>, and closes the files.</summary>
    public void Dispose()
    {
        Stop();
        _segments.Close();
    }
}
