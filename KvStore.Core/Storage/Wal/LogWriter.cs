using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Writes batches, records what is durable, recycles segments, and marks an idle log. It has a thread of its own. Under light load, the thread that submitted a
/// batch writes it instead (<see cref="WakeFor"/>). "The log's thread" is the one that holds <see cref="_writing"/>.
/// </summary>
internal sealed class LogWriter : IWorkItem
{
    /// <summary>With more records in a batch, the event loop is rarely idle during a sync, and leaving it would only add a change of threads.</summary>
    private const int FewRecords = 2;

    private readonly WalOptions _options;
    private readonly IClock _clock;
    private readonly IScheduler _scheduler;
    private readonly IWalListener _listener;
    private readonly SubmissionQueue _queue;
    private readonly SegmentSet _segments;
    private readonly SegmentWriter _writer;
    private readonly DurableGroupStates _groups;
    private readonly Retention _retention;
    private readonly ILane _lane;
    private readonly WorkItem _markTimer;
    private readonly WorkItem _writeOne;
    private readonly Lock _writing = new();
    private readonly Lock _lifeLock = new();
    private readonly Recent<BatchTimes> _recent = new();
    private bool _stopping;
    private int _failed;
    private int _lastBatchRecords;
    private int _recyclingRequested;
    private int _markRequested;
    private bool _markTimerSet;
    private long _batchesWhenSet;
    private ulong _durable;
    private ulong _readableEnd;
    private long _batches;
    private long _bytes;
    private long _recycled;
    private long _missingSpace;
    private long _retentionLimit = long.MaxValue;
    private long _usefulBeyondWritten = long.MaxValue / 2;

    public LogWriter(
        WalOptions options, IClock clock, IScheduler scheduler, IWalListener listener, SubmissionQueue queue, SegmentSet segments,
        SegmentWriter writer, DurableGroupStates groups, Retention retention, Lsn durable)
    {
        (_options, _clock, _scheduler, _listener) = (options, clock, scheduler, listener);
        (_queue, _segments, _writer, _groups, _retention) = (queue, segments, writer, groups, retention);
        _durable = durable.Value;
        _readableEnd = new WalAddress(segments.Newest.Number, writer.End).Value;
        _markTimer = new WorkItem(OnMarkTimer);
        _writeOne = new WorkItem(WriteOne);
        _lane = scheduler.CreateLane("wal");
    }

    public Lsn Durable => new(Volatile.Read(ref _durable));

    /// <summary>Records at lower addresses are on the disk. All others are still in the queue.</summary>
    public ulong ReadableEnd => Volatile.Read(ref _readableEnd);

    /// <inheritdoc cref="WriteAheadLog.FindBatch"/>
    public BatchTimes? FindBatch(WalAddress address) => _recent.Find(batch => batch.Start.Value <= address.Value && address.Value < batch.End.Value);

    /// <summary>Retires a segment that is no longer needed. Set before the first submission.</summary>
    public required Action<Segment> Retire { get; init; }

    /// <summary>Whether more space is missing than what was freed since that was found.</summary>
    public bool LacksSpace => Volatile.Read(ref _missingSpace) > 0;

    /// <summary>Whether the disk has no space for the next segment, so that the log must reuse one of its own.</summary>
    public required Func<bool> IsStarved { get; init; }

    public WalStatistics Statistics => new(
        Volatile.Read(ref _batches), Volatile.Read(ref _bytes), _writer.SegmentsOpened, Volatile.Read(ref _recycled));

    /// <summary>Wakes the thread if there is work.</summary>
    public void Wake()
    {
        lock (_lifeLock)
            if (!_stopping) _lane.Post(this);
    }

    /// <summary>So many records were submitted to an idle log.</summary>
    public void WakeFor(int records)
    {
        if (Math.Max(records, Volatile.Read(ref _lastBatchRecords)) > FewRecords || !_scheduler.TryRunBlocking(_writeOne)) Wake();
    }

    public void SetMissingSpace(long bytes)
    {
        Volatile.Write(ref _missingSpace, bytes);
        if (bytes > 0) RequestRecycling();
    }

    /// <summary>It applies when the next segment opens. With fewer than two segments, each one would force a flush.</summary>
    public void LimitRetention(long maxBytes, long usefulBytes)
    {
        Volatile.Write(ref _retentionLimit, Math.Max(maxBytes, 2L * _options.SegmentBytes));
        Volatile.Write(ref _usefulBeyondWritten, usefulBytes + (2L * _options.SegmentBytes) - Volatile.Read(ref _bytes));
    }

    public void RequestRecycling()
    {
        if (Interlocked.Exchange(ref _recyclingRequested, 1) == 0) Wake();
    }

    /// <summary>Nothing becomes durable any more. Only the first call counts. Any thread.</summary>
    public void Fail(Exception cause)
    {
        if (Interlocked.Exchange(ref _failed, 1) != 0) return;
        _queue.Fail(cause);
        _listener.OnFailed(cause);
    }

    public void Stop()
    {
        lock (_lifeLock)
        {
            if (_stopping) return;
            _stopping = true;
        }

        _queue.Close();
        _lane.Post(this);
        _lane.Dispose();
        _writer.Dispose();
    }

    public void Execute()
    {
        using var writing = _writing.EnterScope();
        try
        {
            WriteAll();
            if (Volatile.Read(ref _failed) != 0) return;
            if (Volatile.Read(ref _stopping)) Mark(sync: true);
            else if (Interlocked.Exchange(ref _markRequested, 0) != 0) MarkIfIdle();
            else SetMarkTimer();
        }
        catch (IOException e)
        {
            Fail(e);
        }
    }

    /// <summary>
    /// Writes one batch on the thread that submitted it. The event loop learns that the batch is durable only when this returns. So anything else that may
    /// block is left to the log's own thread.
    /// </summary>
    private void WriteOne()
    {
        using var writing = _writing.EnterScope();
        if (Volatile.Read(ref _failed) != 0) return;
        try
        {
            if (_queue.Take() is { } batch) Write(batch);
            if (Volatile.Read(ref _recyclingRequested) != 0 || !_queue.TrySleep()) Wake();
            else SetMarkTimer();
        }
        catch (IOException e)
        {
            Fail(e);
        }
    }

    private void WriteAll()
    {
        while (Volatile.Read(ref _failed) == 0)
        {
            if (Interlocked.Exchange(ref _recyclingRequested, 0) != 0) RecycleSegments();
            if (_queue.Take() is not { } batch) return;
            Write(batch);
        }
    }

    private void Write(Batch batch)
    {
        var startNs = _clock.BootTimeNs;
        _writer.Write(batch, Durable);
        var syncedNs = _clock.BootTimeNs;
        var end = new WalAddress(batch.Segment, batch.Offset + batch.PaddedLength);

        _recent.Add(new BatchTimes(new WalAddress(batch.Segment, batch.Offset), end, batch.SinceNs, syncedNs, batch.Records));
        Volatile.Write(ref _durable, batch.LastLsn.Value);
        Volatile.Write(ref _readableEnd, end.Value);

        _listener.OnDurable(batch.LastLsn);
        _listener.OnSync(syncedNs - startNs, batch.Records, batch.PaddedLength);
        KeepAccount(batch);
        if (_writer.TryLeaveUnfilled(LacksSpace)) _queue.EndSegment(batch.Segment);
        if (batch.Opens is not null) Interlocked.Exchange(ref _recyclingRequested, 1);
        _queue.Return(batch);
    }

    private void KeepAccount(Batch batch)
    {
        var records = new RecordEnumerator(batch.Body);
        while (records.MoveNext())
        {
            _groups.Apply(records.Header, records.Payload);
            _segments.Note(records.Header, records.Payload);
            if (records.Header.Type == WalRecordType.PartitionDropped) _retention.Forget(records.Header.Partition);
        }

        Volatile.Write(ref _lastBatchRecords, batch.Records);
        Volatile.Write(ref _batches, _batches + 1);
        Volatile.Write(ref _bytes, _bytes + batch.PaddedLength);
    }

    /// <summary>Retires segments from the oldest on, so that the log never has a gap.</summary>
    private void RecycleSegments()
    {
        while ((IsOverBudget() || IsSpaceWanted || _segments.Oldest.Number <= _retention.UnwantedThrough) && _segments.Count > 1)
        {
            var oldest = _segments.Oldest;
            if (_retention.Needs(oldest, keepsWanted: !IsSpaceWanted, out var lastEntries))
            {
                if (lastEntries.Count > 0) _listener.OnSpaceWanted(lastEntries);
                return;
            }

            if (!oldest.TryRetire()) return; // A reader holds it. The next attempt comes when the next segment opens.
            _segments.RemoveOldest();
            _listener.OnSegmentRecycled(LastEntries(oldest));
            Volatile.Write(ref _recycled, _recycled + 1);
            Interlocked.Add(ref _missingSpace, -oldest.Bytes);
            Retire(oldest);
        }
    }

    private bool IsSpaceWanted => IsStarved() || LacksSpace;

    /// <summary>The budget limits the bytes and also the number of segments, because restarts leave short ones.</summary>
    private bool IsOverBudget() =>
        _segments.Bytes > Math.Min(_options.RetentionBytes, Volatile.Read(ref _retentionLimit))
        || _segments.Bytes > Volatile.Read(ref _usefulBeyondWritten) + _bytes
        || _segments.Count > 16 + 2 * (_options.RetentionBytes / _options.SegmentBytes);

    private static Dictionary<PartitionId, LogIndex> LastEntries(Segment segment)
    {
        var last = new Dictionary<PartitionId, LogIndex>();
        foreach (var (partition, use) in segment.Uses)
            if (use.LastEntry > LogIndex.Zero) last[partition] = use.LastEntry;
        return last;
    }

    /// <summary>A mark costs a page, so a writer does not write one in a short pause between two batches.</summary>
    private void MarkIfIdle()
    {
        if (_batches == _batchesWhenSet) Mark(sync: false);
        else SetMarkTimer();
    }

    private void Mark(bool sync)
    {
        if (!_writer.NeedsMark(Durable)) return;
        if (_queue.TryTakeMarkPage(last: sync, out var offset, out var next)) _writer.WriteMark(offset, next, Durable, sync);
    }

    private void SetMarkTimer()
    {
        if (_markTimerSet || !_writer.NeedsMark(Durable)) return;
        _markTimerSet = true;
        _batchesWhenSet = _batches;
        _lane.PostAfter(_options.IdleMarkDelayNs, _markTimer);
    }

    private void OnMarkTimer()
    {
        Volatile.Write(ref _markTimerSet, false);
        Interlocked.Exchange(ref _markRequested, 1);
        Execute();
    }
}
