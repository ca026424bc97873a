using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Retention;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.Retention;

/// <summary>Keeps the etcd history within its age and its size, and drops the rows before a Compact call.</summary>
internal sealed class EtcdHistoryRetention(NodeContext context, HistoryLimit limits, LocalReplica led) : IRetention
{
    /// <summary>A Compact call must not cancel a watch that has only missed a failover.</summary>
    private const long CompactionDelayMs = 10_000;

    /// <summary>What a row costs beside its value: its key, its header, its later tombstone, and its place in the queue.</summary>
    private const int RowOverhead = 128;

    /// <summary>A new primary measures its rows in steps, because the other retentions wait meanwhile.</summary>
    private const int MaxMeasuredRows = 100_000;

    /// <summary>
    /// When disks are short of space, dropping one large revision could leave less than
    /// <see cref="HistorySpace.MinBytes"/>. The history keeps that revision, unless the history is larger than this.
    /// </summary>
    private const long MaxFloorBytes = 4 * HistorySpace.MinBytes;

    /// <summary>The rows from <see cref="_first"/> on, except the newest. So each row is measured only once.</summary>
    private readonly Queue<(int Bytes, long AtMs)> _rows = [];
    private long _first;
    private long _bytes;
    private long _emptyBelow;
    private (long Revision, long SinceNs) _floor;
    private (long End, long RepeatAtNs) _dropping;
    private LogIndex _seen;
    private long _dueNs;

    /// <summary>A writer of large values fills a small disk in seconds. Without writes, only the time and the free space change.</summary>
    public bool IsDue => led.Store.Applied.Index != _seen || context.NowNs >= _dueNs;

    public void Run()
    {
        using var view = led.Store.PinBoth();
        var history = new EtcdHistoryView(view, mayWait: true);
        _seen = view.System.ReadIndex;
        _dueNs = history.Revision == 0 ? long.MaxValue : context.NowNs + NodeServices.SecondNs;
        if (history.Revision == 0) return;

        Measure(history);
        var limit = Math.Min(context.Options.HistoryBytes, limits.OfDisks(_bytes));
        led.Status.Usage.HistoryBytes = _bytes;
        led.Status.Usage.ReducedHistoryBytes = limit < context.Options.HistoryBytes && _bytes > limit / 2 ? limit : 0;

        var restored = context.Topology.Restore.FirstEtcdRevision;
        if (!history.IsAtLevel3 || history.Revision < restored) Propose(restored, deleted: null, []);
        else if (RowsBelowFloor(history) is [_, ..] unreachable) Propose(0, deleted: null, unreachable);
        else if (CountExcess(limit, history.Compacted) is > 0 and var excess) Drop(history, _first + excess);
    }

    private void Measure(EtcdHistoryView history)
    {
        var oldest = history.OldestRow(_first);
        for (; _first < oldest && _rows.TryDequeue(out var gone); _first++) _bytes -= gone.Bytes;
        _first = oldest;
        for (var left = MaxMeasuredRows; left > 0 && _first + _rows.Count < history.Revision; left--)
        {
            var (bytes, atMs) = history.Measure(_first + _rows.Count).GetValueOrDefault();
            _rows.Enqueue((bytes + RowOverhead, atMs));
            _bytes += bytes + RowOverhead;
        }
    }

    /// <summary>Rows leave by age only when the first is a twentieth overdue, so that one entry drops many.</summary>
    private int CountExcess(long limit, long compacted)
    {
        var (nowMs, keptMs) = ((long)context.TimeMs, context.Options.EtcdHistoryMs);
        var isOverdue = _rows.TryPeek(out var oldest) && oldest.AtMs < nowMs - keptMs - (keptMs / 20);
        var (left, count, isEarly) = (_bytes, 0, false);
        foreach (var row in _rows.Take(EtcdHistoryTrimEntry.MaxRecords))
        {
            var isCompacted = _first + count < compacted && row.AtMs < nowMs - CompactionDelayMs;
            var isDue = isCompacted || (isOverdue && row.AtMs < nowMs - keptMs);
            var holdsFloor = limit < context.Options.HistoryBytes && left <= MaxFloorBytes
                && left - row.Bytes < HistorySpace.MinBytes;
            if (!isDue && (left <= limit || holdsFloor)) break;
            isEarly |= !isDue;
            left -= row.Bytes;
            count++;
        }

        if (isEarly)
            context.Log.Warn($"the etcd history loses its oldest revisions, because {limits.ReasonFor(limit)}");
        return count;
    }

    /// <summary>Returns the keys of rows from before a restore, an import or a forced recovery.</summary>
    private List<byte[]> RowsBelowFloor(EtcdHistoryView history)
    {
        var keys = new List<byte[]>();
        if (_emptyBelow == history.Floor) return keys;

        // A running watch may still have to read the last rows before an import.
        if (_floor.Revision != history.Floor) _floor = (history.Floor, context.NowNs);
        var isRecent = context.NowNs - _floor.SinceNs < CompactionDelayMs * 1_000_000;
        if (isRecent && history.SkippedFrom(history.Floor) is not null) return keys;
        for (var rows = history.ScanRows(0, 0, history.Floor); keys.Count < EtcdHistoryTrimEntry.MaxRecords && rows.MoveNext();)
            if (!rows.Info.IsTombstone) keys.Add(rows.Key.ToArray());
        if (keys.Count == 0) _emptyBelow = history.Floor;
        return keys;
    }

    /// <summary>Drops the rows before a revision, and notes where they have deleted keys.</summary>
    private void Drop(EtcdHistoryView history, long end)
    {
        // An entry that is still on its way must not be followed by a summary that covers less.
        if (_first < _dropping.End && context.NowNs < _dropping.RepeatAtNs) return;
        end = Math.Max(end, _dropping.End);
        _dropping = (end, context.NowNs + NodeServices.SecondNs);

        var deleted = history.Deleted is { } stored && stored.End == _first ? stored : DeletedRanges.At(_first);
        var (keys, deletions) = (new List<byte[]>(), new List<(KeyRange, long)>());
        var rows = new RowCursor(history, _first);
        while (rows.MoveNext() && rows.Revision < end)
        {
            deletions.AddRange(DeletedRanges.DeletionsIn(rows.ChangesIn(EtcdKeys.All)));
            keys.Add(KeyOf(history, rows.Revision, rows.Part));
            if (deletions.Count < EtcdHistoryTrimEntry.MaxRecords) continue;
            deleted = deleted.With(deletions, rows.Revision);
            deletions.Clear();
        }

        // The deletions of an incomplete row are unknown.
        if (rows.Revision < end) keys.Add(KeyOf(history, rows.Revision, 0));
        Propose(0, rows.Revision < end ? DeletedRanges.At(rows.Revision + 1) : deleted.With(deletions, end), keys);
    }

    private static byte[] KeyOf(EtcdHistoryView history, long revision, int part) =>
        history.HasPart(revision, part) ? EtcdHistoryRow.KeyOf(revision, part) : EtcdHistoryRow.SlotKeyOf(revision);

    /// <summary>If the entry is lost, the next run finds the same rows.</summary>
    private void Propose(long leastRevision, DeletedRanges? deleted, List<byte[]> keys)
    {
        var payload = EtcdHistoryTrimEntry.Of(leastRevision, deleted, keys);
        led.Post(replica => replica.ProposeCleanup(payload));
    }
}
