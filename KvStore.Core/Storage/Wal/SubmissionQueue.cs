using System.Buffers;
using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Takes submissions from all threads, and gives them to the one writer. Every record gets its LSN and its place here. The queue gathers records into
/// batches, and hands out the batches in order. It has one short lock. This is group commit: while one batch is synced, the next one fills.
/// </summary>
internal sealed class SubmissionQueue(WalOptions options, IClock clock)
{
    private const int KeptBatches = 16;
    private readonly Lock _lock = new();
    private readonly Queue<Batch> _sealed = new();
    private readonly Stack<Batch> _unused = new();
    private readonly ulong[] _groupsSeen = new ulong[(ushort.MaxValue + 1) / 64];
    private Batch _gathering = new();
    private Batch? _writing;
    private int _groupCount;
    private int _limit;
    private bool _writerAwake;
    private bool _closed;
    private Exception? _failure;
    private long _pendingBytes;
    private long _oldestSinceNs;
    private long _lastSyncEndNs;
    private long _previousSyncEndNs;
    private int _lastSyncedBytes;
    private ulong _lastSubmitted;
    private ulong _endedSegment;

    public long PendingBytes => Volatile.Read(ref _pendingBytes);

    /// <summary>0 when nothing is pending.</summary>
    public long OldestPendingSinceNs => Volatile.Read(ref _oldestSinceNs);

    /// <summary>When the sync before the last completed one ended.</summary>
    public long PreviousSyncEndNs => Volatile.Read(ref _previousSyncEndNs);

    /// <summary>The size of the oldest pending batch, and of the one before it if it has waited for that.</summary>
    public long AwaitedBytes
    {
        get
        {
            lock (_lock)
            {
                var oldest = _writing ?? (_sealed.TryPeek(out var next) ? next : _gathering);
                return oldest.Length + (_oldestSinceNs < _lastSyncEndNs ? _lastSyncedBytes : 0L);
            }
        }
    }

    public Lsn LastSubmitted => new(Volatile.Read(ref _lastSubmitted));

    private bool IsSegmentEnded => _gathering.Segment == _endedSegment;

    /// <summary>Bytes that can be submitted before another segment is needed.</summary>
    /// <param name="opens">How many segments the waiting batches will open before that.</param>
    public long SpaceInSegment(out int opens)
    {
        lock (_lock)
        {
            opens = _sealed.Count(batch => batch.Opens is not null) + (_gathering.Opens is null ? 0 : 1) + (_writing?.Opens is null ? 0 : 1);
            return IsSegmentEnded ? 0 : Math.Max(0, _limit - _gathering.Offset - _gathering.PaddedLength);
        }
    }

    /// <summary>Places no further batch in a segment, although it has space.</summary>
    public void EndSegment(ulong number)
    {
        lock (_lock) _endedSegment = number;
    }

    /// <summary>Says where the first batch goes. Called once, before the first submission.</summary>
    public void Start(ulong segment, int segmentBytes, int offset, Lsn lastLsn, IEnumerable<GroupState> groups)
    {
        foreach (var group in groups) NoteGroup(group.Partition);
        _lastSubmitted = lastLsn.Value;
        _limit = LimitOf(segmentBytes);
        _gathering.Place(segment, offset, new Lsn(lastLsn.Value + 1), null);
    }

    /// <summary>Returns the LSN of the last record. If <paramref name="wake"/> is true, the caller must start the writer.</summary>
    public Lsn Submit(WalWriteBuffer buffer, Span<WalAddress> addresses, out bool wake)
    {
        wake = false;
        if (buffer.Count == 0) return LastSubmitted;
        if (addresses.Length < buffer.Count) throw new ArgumentException("one address per record is needed", nameof(addresses));
        if (buffer.Bytes > WalFormat.MaxSegmentBytes / 2) throw new ArgumentException($"{buffer.Bytes} bytes are too many for one submission", nameof(buffer));
        var nowNs = clock.BootTimeNs;
        lock (_lock)
        {
            ThrowIfUnusable();
            EnsureSpace(buffer.Bytes);
            NoteGroups(buffer.Encoded);
            _gathering.Append(buffer, addresses, nowNs);
            _lastSubmitted = _gathering.LastLsn.Value;
            _pendingBytes += buffer.Bytes;
            if (_oldestSinceNs == 0) _oldestSinceNs = Math.Max(1, nowNs);
            wake = !_writerAwake;
            _writerAwake = true;
            return _gathering.LastLsn;
        }
    }

    /// <summary>
    /// Returns the next batch, which belongs to the writer until <see cref="Return"/>. Null if there is none. The writer then sleeps.
    /// </summary>
    public Batch? Take()
    {
        lock (_lock)
        {
            if (_sealed.Count == 0 && _gathering.Records > 0) CloseGathering();
            _writerAwake = _sealed.TryDequeue(out _writing);
            return _writing;
        }
    }

    /// <summary>Lets the writer sleep, as when <see cref="Take"/> finds nothing. False if a batch waits.</summary>
    public bool TrySleep()
    {
        lock (_lock)
        {
            _writerAwake = _sealed.Count > 0 || _gathering.Records > 0;
            return !_writerAwake;
        }
    }

    /// <summary>The batch is durable.</summary>
    public void Return(Batch batch)
    {
        lock (_lock)
        {
            _writing = null;
            (_previousSyncEndNs, _lastSyncEndNs) = (_lastSyncEndNs, clock.BootTimeNs);
            _pendingBytes -= batch.Body.Length;
            _lastSyncedBytes = batch.Body.Length;
            if (_sealed.TryPeek(out var next)) _oldestSinceNs = next.SinceNs;
            else _oldestSinceNs = _gathering.Records > 0 ? Math.Max(1, _gathering.SinceNs) : 0;
            if (_unused.Count < KeptBatches && !batch.IsShared && batch.Capacity <= 2 * options.MaxBatchBytes + WalFormat.PageBytes) _unused.Push(batch);
        }
    }

    /// <summary>Takes one page for a mark. False if something else waits, or if the segment is full.</summary>
    /// <param name="last">Whether the page that every segment reserves for a clean stop may be used.</param>
    public bool TryTakeMarkPage(bool last, out int offset, out Lsn nextLsn)
    {
        lock (_lock)
        {
            (offset, nextLsn) = (_gathering.Offset, _gathering.FirstLsn);
            if (_gathering.Records > 0 || _sealed.Count > 0 || _failure is not null) return false;
            if (offset + WalFormat.PageBytes > _limit + (last ? WalFormat.PageBytes : 0)) return false;
            _gathering.Move(_gathering.Segment, offset + WalFormat.PageBytes, null);
            return true;
        }
    }

    /// <summary>Copies the data of a record that is not on the disk yet. False if no pending batch holds it.</summary>
    public bool TryRead(WalAddress address, in SoughtRecord sought, IBufferWriter<byte> destination, out int size)
    {
        lock (_lock)
        {
            size = 0;
            var batch = _writing is { } writing && writing.Holds(address) ? writing : _gathering.Holds(address) ? _gathering : null;
            foreach (var waiting in _sealed)
                if (waiting.Holds(address)) batch = waiting;
            if (batch is null) return false;
            var record = batch.From(address);
            size = EntryReader.Copy(record[..WalRecordHeader.Read(record).TotalBytes], sought, destination, "(pending)", address.Offset);
            return true;
        }
    }

    /// <summary>Every later submission throws.</summary>
    public void Fail(Exception cause)
    {
        lock (_lock) _failure ??= cause;
    }

    /// <summary>Every later submission throws. Earlier ones are still handed out.</summary>
    public void Close()
    {
        lock (_lock) _closed = true;
    }

    private static int LimitOf(int segmentBytes) => segmentBytes - WalFormat.PageBytes;

    private void ThrowIfUnusable()
    {
        if (_failure is not null) throw new WalFailedException(_failure);
        ObjectDisposedException.ThrowIf(_closed, typeof(WriteAheadLog));
    }

    private void EnsureSpace(int bytes)
    {
        if (_gathering.Records > 0
            && (_gathering.Length + bytes > options.MaxBatchBytes || !Fits(_gathering.Offset, _gathering.Length + bytes))) CloseGathering();
        var leavesSegment = IsSegmentEnded && _gathering.Records == 0;
        if (leavesSegment || !Fits(_gathering.Offset, _gathering.Length + bytes)) PlanNextSegment(bytes);
    }

    private bool Fits(int offset, int length) => offset + (long)WalFormat.AlignUp(length) <= _limit;

    /// <summary>Queues the gathering batch for the writer and starts another one behind it.</summary>
    private void CloseGathering()
    {
        var full = _gathering;
        _sealed.Enqueue(full);
        if (!_unused.TryPop(out _gathering!)) _gathering = new Batch();
        _gathering.Place(full.Segment, full.Offset + full.PaddedLength, new Lsn(full.LastLsn.Value + 1), null);
    }

    private void PlanNextSegment(int bytes)
    {
        var first = SegmentHeader.FirstBatchAfter(_groupCount);
        var needed = first + WalFormat.AlignUp(BatchHeader.Bytes + bytes) + WalFormat.PageBytes;
        var plan = new SegmentPlan(_gathering.Segment + 1, Math.Max(options.SegmentBytes, needed), first);
        _limit = LimitOf(plan.SegmentBytes);
        _gathering.Move(plan.Number, plan.FirstBatchOffset, plan);
    }

    private void NoteGroups(ReadOnlySpan<byte> encoded)
    {
        var records = new RecordEnumerator(encoded);
        while (records.MoveNext()) NoteGroup(records.Header.Partition);
    }

    /// <summary>
    /// Counts the groups that a later segment may have to start with. The number is never too low, because dropped groups stay counted.
    /// </summary>
    private void NoteGroup(PartitionId partition)
    {
        ref var word = ref _groupsSeen[partition.Value / 64];
        var bit = 1UL << (partition.Value % 64);
        if ((word & bit) == 0) _groupCount++;
        word |= bit;
    }
}
