using System.Buffers.Binary;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.History;

/// <summary>Reads the <see cref="EtcdKeys"/> and their history from one pinned state.</summary>
internal sealed class HistoryView
{
    private readonly PartitionView _view;
    private readonly bool _mayWait;

    /// <param name="mayWait">Whether the thread may read from the disk, and may do long work.</param>
    public HistoryView(PartitionView view, bool mayWait)
    {
        (_view, _mayWait) = (view, mayWait);
        if (TryFind(view.System, HistoryRow.NewestKey, withValue: false, out var newest, out _)) Revision = HistoryRow.RevisionsOf(newest.Revisions).Mod;
    }

    /// <summary>The newest etcd revision. 0 if history is off.</summary>
    public long Revision { get; }

    /// <summary>Whether a read was left out because the thread may not wait. It was taken for absent, so all results are worthless.</summary>
    public bool NeedsWorker { get; private set; }

    /// <summary>The revision of the last Compact call, or 0.</summary>
    public long Compacted => FindSystem(HistoryRow.CompactedKey) is { } value ? BinaryPrimitives.ReadInt64LittleEndian(value) : 0;

    /// <summary>Returns the pinned state for long work, or null if the thread may not do any.</summary>
    public PartitionView? ForLongWork()
    {
        NeedsWorker |= !_mayWait;
        return _mayWait ? _view : null;
    }

    /// <summary>Returns the current record of a key, or null.</summary>
    public HistoryRecord? Find(ReadOnlySpan<byte> key, bool withValue) => TryFind(_view.Records, key, withValue, out var info, out var value)
        ? HistoryRow.RecordOf(info.Revision, info.ExpiresAtMs, info.Revisions, info.Lease, withValue ? value.ToArray() : null)
        : null;

    /// <summary>Returns the value of a system record, or null.</summary>
    public byte[]? FindSystem(byte[] key) => TryFind(_view.System, key, withValue: true, out _, out var value) ? value.ToArray() : null;

    /// <summary>Returns the row of a revision that is not in the future, or null if it is gone.</summary>
    public HistoryRow? RowOf(long revision) =>
        TryFind(_view.System, revision == Revision ? HistoryRow.NewestKey : HistoryRow.KeyOf(revision), withValue: true, out var info, out var value)
        && HistoryRow.RevisionsOf(info.Revisions).Mod == revision && !value.IsEmpty
            ? HistoryRow.Decode(value)
            : null;

    /// <summary>Returns the size of a row before the newest, and when the next one followed. Null if it is gone.</summary>
    public (int Bytes, long AtMs)? Measure(long revision)
    {
        var lookup = _view.System.Find(HistoryRow.KeyOf(revision), includeOverlay: false, maxValueBytes: 0, out var info, out _);
        return lookup == Lookup.ValueTooLarge && info.Revisions.Mod == revision && !info.IsDead((long)(_view.System.LogTime >> 16))
            ? (_view.System.UnreadBytes, info.ExpiresAtMs - HistoryRow.RetentionMs)
            : null;
    }

    /// <summary>Returns the first revision whose row exists. It reads no row.</summary>
    public long OldestRow() => First(revision => revision == Revision || Measure(revision) is not null);

    /// <summary>
    /// Returns the first revision whose row exists and passes a test, or the next revision if there is none. Later rows must pass the test, too. Rows are
    /// dropped in the order of their revisions, so this is a binary search.
    /// </summary>
    public long FirstRow(Predicate<HistoryRow> test) => First(revision => RowOf(revision) is { } row && test(row));

    private long First(Predicate<long> test)
    {
        var (low, high) = (Math.Max(HistoryRow.FirstRevision, Revision - HistoryRow.Slots), Revision + 1);
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            if (test(middle)) high = middle;
            else low = middle + 1;
        }

        return low;
    }

    private bool TryFind(ReadView view, ReadOnlySpan<byte> key, bool withValue, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        var lookup = _mayWait
            ? view.Find(key, includeOverlay: false, withValue ? int.MaxValue : 0, out info, out value)
            : view.FindInMemory(key, includeOverlay: false, withValue ? Runtime.NodeContext.MaxBytesNow : 0, out info, out value);
        var isLeftOut = lookup == Lookup.NeedsDisk || (withValue && lookup == Lookup.ValueTooLarge);
        NeedsWorker |= isLeftOut;
        return !isLeftOut && lookup != Lookup.Absent && !info.IsDead((long)(view.LogTime >> 16));
    }
}
