using System.Buffers;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage.Iteration;

/// <summary>
/// Goes through the applied user records of one partition, and skips known <see cref="DeadRanges"/>. It shows the other dead records, so that its caller can
/// bound the work. When it is disposed, it adds their ranges to the cache.
/// </summary>
/// <param name="inner">Taken over. It ends before <paramref name="end"/>.</param>
/// <param name="end">A storage key.</param>
/// <param name="active">The active memtable of the pinned view.</param>
/// <param name="index">The applied index that <paramref name="inner"/> reads at.</param>
/// <param name="nowMs">What has expired by this time is dead.</param>
internal sealed class SkippingCursor(RecordCursor inner, byte[] end, DeadRanges known, PartitionMemTable active, LogIndex index, long nowMs) : RecordCursor
{
    /// <summary>A scan that has found so many ranges extends the last one, so that all fit into the cache.</summary>
    private const int MaxFound = 16;

    /// <summary>To pass fewer records is cheaper than a seek. With thousands of partitions, one page passes hardly more in each.</summary>
    private const int MinRecords = 4;

    private List<DeadRange>? _found;

    /// <summary>The user key of the seek, as long as all records since then are dead and in one run.</summary>
    private byte[]? _deadFrom;

    // The run of dead records that the cursor is in. Without a start, there is none.
    private byte[]? _start;
    private readonly ArrayBufferWriter<byte> _runEnd = new();
    private int _records;
    private long _expiredAtMs;

    /// <summary>How many steps the next scan saves if the run becomes a range.</summary>
    private int _savedSteps;

    public override bool IsValid => inner.IsValid;

    public override ReadOnlySpan<byte> Key => inner.Key;

    public override LogIndex Index => inner.Index;

    public override RecordInfo Info => inner.Info;

    public override int ValueBytes => inner.ValueBytes;

    public override ReadOnlySpan<byte> Value => inner.Value;

    /// <summary>Only once, because the ranges that it finds must ascend.</summary>
    public override void Seek(ReadOnlySpan<byte> key)
    {
        Invariant.Check(_start is null && _found is null);
        inner.Seek(key);
        if (inner.IsValid && inner.Info.IsDead(nowMs)) _deadFrom = StorageKey.UserKeyOf(key).ToArray();
        Settle();
    }

    public override void Next()
    {
        inner.Next();
        Settle();
    }

    public override void Dispose()
    {
        inner.Dispose();
        EndRun();
        if (_found is not null) known.Add(_found, active);
        _found = null;
    }

    private void Settle()
    {
        while (inner.IsValid && inner.Info is var info && info.IsDead(nowMs))
        {
            var key = StorageKey.UserKeyOf(inner.Key);
            if (RangeAt(key) is not { } first)
            {
                AddRecord(key, info);
                return;
            }

            for (var range = first; range is not null; range = RangeAt(range.End)) AddRange(range);
            byte[] target = [.. inner.Key[..StorageKey.PrefixBytes], .. _runEnd.WrittenSpan];
            inner.Seek(target.AsSpan().SequenceCompareTo(end) < 0 ? target : end);
        }

        if (!inner.IsValid) WidenToScan();
        EndRun();
    }

    /// <summary>
    /// If a scan has found only a short run, the range also covers the gaps around it. So the next scan needs no seek. A listing
    /// of sessions finds such a run in most partitions.
    /// </summary>
    private void WidenToScan()
    {
        var last = StorageKey.UserKeyOf(end);
        if (_deadFrom is null || last.IsEmpty || _records is < MinRecords or > DeadRange.ShortRecords) return;
        if (_deadFrom.AsSpan().SequenceCompareTo(_start) < 0) _start = _deadFrom;
        Keep((last.SequenceCompareTo(_runEnd.WrittenSpan) > 0 ? last : _runEnd.WrittenSpan).ToArray());
        _savedSteps = 0;
    }

    private DeadRange? RangeAt(ReadOnlySpan<byte> key) => known.Find(key) is { } range && range.HoldsAt(index, nowMs) ? range : null;

    /// <summary>The run ends right behind the record, so that a put at the tail of a queue does not invalidate it.</summary>
    private void AddRecord(ReadOnlySpan<byte> key, in RecordInfo info)
    {
        if (_start is null) BeginRun(key.ToArray());
        else if (_records >= DeadRange.ShortRecords) ContinueAt(_runEnd.WrittenSpan.ToArray());
        _records++;
        _savedSteps++;
        if (!info.IsTombstone) _expiredAtMs = Math.Max(_expiredAtMs, info.ExpiresAtMs);
        _runEnd.ResetWrittenCount();
        _runEnd.Write(key);
        _runEnd.Write<byte>([0]);
    }

    /// <summary>Small ranges are joined, and gaps between ranges are closed, so that the next scan needs one seek.</summary>
    private void AddRange(DeadRange range)
    {
        if (_start is null) BeginRun(range.Start);
        else if (_records + range.Records > DeadRange.ShortRecords) ContinueAt(range.Start);
        else _savedSteps += MinRecords;
        _records += range.Records;
        _expiredAtMs = Math.Max(_expiredAtMs, range.ExpiredAtMs);
        _runEnd.ResetWrittenCount();
        _runEnd.Write(range.End);
    }

    private void BeginRun(byte[]? start) => (_start, _records, _savedSteps, _expiredAtMs) = (start, 0, 0, 0);

    /// <summary>Ends a full run at a key, and begins the next one there.</summary>
    private void ContinueAt(byte[] key)
    {
        _deadFrom = null;

        // To confirm a long range again would walk all its keys. Only the gap behind it is new.
        if (_records > DeadRange.ShortRecords) BeginRun(_runEnd.WrittenSpan.ToArray());
        if (_savedSteps > 0 || !_runEnd.WrittenSpan.SequenceEqual(key)) Keep(key);
        BeginRun(key);
    }

    private void EndRun()
    {
        if (_savedSteps >= MinRecords) Keep(_runEnd.WrittenSpan.ToArray());
        _deadFrom = null;
        BeginRun(null);
    }

    /// <summary>Other scans change the known ranges meanwhile. So the run may be empty, or reach back into what this scan has found already.</summary>
    private void Keep(byte[] before)
    {
        var start = _start!;
        if (_found is [.., var last] && last.End.AsSpan().SequenceCompareTo(start) > 0) start = last.End;
        if (start.AsSpan().SequenceCompareTo(before) >= 0) return;
        var range = new DeadRange(start, before, _records, index, _expiredAtMs);
        if (_found is { Count: >= MaxFound } && _found[^1].End.AsSpan().SequenceEqual(start)) _found[^1] = _found[^1].JoinedWith(range);
        else (_found ??= []).Add(range);
    }
}
