using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>Gives the batches that a <see cref="LogScan"/> found to the node, to the table of groups and to the set of segments, in order.</summary>
/// <param name="retentionBytes">How much of the log is kept for followers. A log that is only read has none.</param>
internal sealed class LogReplay(
    LogScan scan, SegmentScanner scanner, IWalReplay target, DurableGroupStates groups, SegmentSet segments,
    long retentionBytes = 0)
{
    /// <summary>How far the log exceeds its budget.</summary>
    private long _surplusBytes = long.MinValue;

    /// <summary>The LSN that must come next. Zero before the first segment.</summary>
    private Lsn _next;

    public long Records { get; private set; }

    /// <summary>
    /// The end of the durable part of the newest segment. Marks behind the last batch with records do not count. They are not synced, so a power cut
    /// may still remove them.
    /// </summary>
    public int DurableEnd { get; private set; }

    /// <summary>
    /// Replays everything that the log says is durable. Returns the batches behind it, as (offset, length) in the newest segment. They may exist only
    /// in the page cache, so they must be written again. Stops at corruption, which the scan then notes.
    /// </summary>
    /// <remarks>It leaves out the segments that are already in the set (<see cref="SkippedSegments"/>).</remarks>
    public List<(int Offset, int Length)> ReplayDurable()
    {
        _surplusBytes = scan.Segments.Sum(segment => segment.File.Length) - retentionBytes;
        var tail = new List<(int, int)>();
        foreach (var segment in scan.Segments.Skip(segments.Count))
        {
            if (ReplaySegment(segment, tail) is not { } corruption) continue;
            scan.SetCorruption(corruption);
            break;
        }

        return tail;
    }

    /// <summary>Replays the durable batches of the next segment, and adds the others to <paramref name="tail"/>. Stops at corruption, and returns it.</summary>
    public WalCorruption? ReplaySegment(ScannedSegment segment, List<(int Offset, int Length)> tail)
    {
        if (!StartSegment(segment)) return scan.CorruptionAt(segment.File, 0, _next, "the segment does not start where the one before it ends");
        scanner.Open(segment.File);
        var offset = segment.Header.FirstBatchOffset;
        DurableEnd = offset;
        while (offset < segment.End && scanner.TryReadBatch(segment.Header, offset, out var header, out var batch) && header.FirstLsn == _next)
        {
            if (header.Records > 0 && header.LastLsn > scan.KnownDurable)
            {
                if (!IsWellFormed(batch, header)) break;
                tail.Add((offset, header.TotalBytes));
            }
            else if (!Replay(batch, header, segment.Header.Number, offset)) break;
            _next = new Lsn(header.LastLsn.Value + 1);
            offset += WalFormat.AlignUp(header.TotalBytes);
            if (header.Records > 0 && tail.Count == 0) DurableEnd = offset;
        }

        return offset == segment.End
            ? null
            : scan.CorruptionAt(segment.File, offset, _next, scanner.Unreadable?.What ?? "a batch is missing or its checksum is wrong");
    }

    /// <summary>Replays one batch at an offset of the newest segment of the set. False if its records do not fit its header.</summary>
    public bool Replay(ReadOnlySpan<byte> batch, in BatchHeader header, ulong segment, int offset)
    {
        var records = new RecordEnumerator(batch[BatchHeader.Bytes..]);
        var count = 0;
        while (records.MoveNext())
        {
            var record = records.Header;
            if (!Belongs(record, header, count)) return false;
            Deliver(target, record, records.Payload, new WalAddress(segment, offset + BatchHeader.Bytes + records.Offset));
            groups.Apply(record, records.Payload);
            segments.Note(record, records.Payload);
            count++;
        }

        Records += count;
        return count == header.Records && records.IsComplete;
    }

    /// <summary>Whether the records of a batch fit its header. The batch is replayed later.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> batch, in BatchHeader header)
    {
        var records = new RecordEnumerator(batch[BatchHeader.Bytes..]);
        var count = 0;
        while (records.MoveNext())
            if (!Belongs(records.Header, header, count++)) return false;
        return count == header.Records && records.IsComplete;
    }

    /// <exception cref="WalRefusedException">This release does not know the record, and would lose it if it skipped it.</exception>
    private static bool Belongs(in WalRecordHeader record, in BatchHeader batch, int ordinal)
    {
        if (record.Type is < WalRecordType.Entry or > WalRecordType.PartitionDropped) throw WalRefusedException.Unknown(record.Type, record.Lsn);
        return record.Lsn.Value == batch.FirstLsn.Value + (ulong)ordinal && record.PayloadBytes >= RecordPayload.MinimumBytes(record.Type);
    }

    public static void Deliver(IWalReplay target, in WalRecordHeader record, ReadOnlySpan<byte> payload, WalAddress address)
    {
        switch (record.Type)
        {
            case WalRecordType.Entry:
                var term = new Term(RecordPayload.Number(payload, 0));
                target.OnEntry(record.Partition, term, RecordPayload.EntryIndex(payload), record.Lsn, address, payload[WalRecordHeader.EntryPrefixBytes..]);
                break;
            case WalRecordType.HardState:
                target.OnHardState(record.Partition, record.Lsn, RecordPayload.HardState(payload));
                break;
            case WalRecordType.Truncate:
                target.OnTruncate(record.Partition, record.Lsn, new LogIndex(RecordPayload.Number(payload, 0)));
                break;
            case WalRecordType.AppliedSnapshot:
                target.OnAppliedSnapshot(record.Partition, record.Lsn, new LogIndex(RecordPayload.Number(payload, 0)),
                    new Term(RecordPayload.Number(payload, 1)));
                break;
            default:
                target.OnRecord(record.Type, record.Partition, record.Lsn, address, payload);
                break;
        }
    }

    /// <summary>
    /// The replay starts with the states of its first segment. Those of every later segment must be equal to what the replay has reached.
    /// </summary>
    private bool StartSegment(ScannedSegment segment)
    {
        var header = segment.Header;
        if (_next == Lsn.Zero) Seed(segment);
        else if (header.FirstLsn != _next || !groups.States().AsSpan().SequenceEqual(segment.Groups)) return false;
        else if (segments.Bytes <= _surplusBytes) TellSurplus(segment.Groups);

        segments.Add(new Segment(header.Number, segment.File, (int)segment.File.Length));
        return true;
    }

    /// <summary>The log is full without what was replayed so far.</summary>
    private void TellSurplus(GroupState[] reached)
    {
        foreach (var group in reached) target.OnSurplus(group.Partition, group.LastIndex);
    }

    private void Seed(ScannedSegment segment)
    {
        _next = segment.Header.FirstLsn;
        var before = new Lsn(_next.Value - 1);
        foreach (var group in segment.Groups)
        {
            groups.Set(group);
            target.OnRecycled(group.Partition, group.LastIndex);
            target.OnHardState(group.Partition, before, group.HardState);
        }
    }
}
