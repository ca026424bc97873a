using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>Reads the <see cref="EtcdKeys"/> and their history from one pinned state.</summary>
internal sealed class EtcdHistoryView
{
    private readonly PartitionView _view;
    private readonly bool _mayWait;

    /// <param name="mayWait">Whether the thread may read from the disk, and may do long work.</param>
    public EtcdHistoryView(PartitionView view, bool mayWait)
    {
        (_view, _mayWait) = (view, mayWait);
        if (!TryFind(view.System, EtcdHistoryRow.NewestKey, RevisionState.Size, out var newest, out var value, out _)) return;
        var state = RevisionState.Of(value, Index);
        (Revision, Floor, IsAtLevel3) = (state?.Revision ?? EtcdHistoryRow.RevisionsOf(newest.Revisions).Mod, state?.Floor ?? 0, state is not null);
    }

    private EtcdHistoryView(PartitionView view, long revision) =>
        (_view, _mayWait, Revision, IsAtLevel3) = (view, true, revision, true);

    /// <summary>The newest etcd revision. 0 if history is off.</summary>
    public long Revision { get; }

    /// <inheritdoc cref="RevisionState.Floor"/>
    public long Floor { get; }

    /// <summary>Whether the partition has a <see cref="RevisionState"/>.</summary>
    public bool IsAtLevel3 { get; }

    /// <summary>The last entry in the view.</summary>
    public LogIndex Index => _view.System.ReadIndex;

    /// <summary>Whether a read was left out because the thread may not wait. It was taken for absent, so all results are worthless.</summary>
    public bool NeedsWorker { get; private set; }

    /// <summary>The revision of the last Compact call, restore or forced recovery, or 0.</summary>
    public long Compacted => Math.Max(Floor, FindSystem(EtcdHistoryRow.CompactedKey) is { } value ? BinaryPrimitives.ReadInt64LittleEndian(value) : 0);

    public DeletedRanges? Deleted => FindSystem(DeletedRanges.Key) is { } value ? DeletedRanges.Decode(value) : null;

    /// <inheritdoc cref="SkippedRevisions.FirstFrom"/>
    public SkippedRevisions? SkippedFrom(long revision) =>
        revision <= Floor ? SkippedRevisions.FirstFrom(FindSystem(SkippedRevisions.Key), revision) : null;

    /// <summary>Returns a view for the rows before a jump, which stay for a moment. Its records are the current ones.</summary>
    public EtcdHistoryView? RowsBefore(SkippedRevisions skipped) =>
        ForLongWork() is { } view ? new EtcdHistoryView(view, skipped.After) : null;

    /// <summary>Returns the pinned state for long work, or null if the thread may not do any.</summary>
    public PartitionView? ForLongWork()
    {
        NeedsWorker |= !_mayWait;
        return _mayWait ? _view : null;
    }

    /// <summary>Returns the current record of a key, or null.</summary>
    public HistoryRecord? Find(ReadOnlySpan<byte> key, bool withValue) => TryFind(_view.Records, key, withValue, out var info, out var value)
        ? EtcdHistoryRow.RecordOf(info.Revision, info.ExpiresAtMs, info.Revisions, info.Lease, withValue ? value.ToArray() : null)
        : null;

    /// <summary>Returns the value of a system record, or null.</summary>
    public byte[]? FindSystem(byte[] key) => TryFind(_view.System, key, withValue: true, out _, out var value) ? value.ToArray() : null;

    /// <summary>Finds a part of a row. Returns false if the row is gone.</summary>
    public bool TryFindRow(long revision, int part, bool withValue, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        info = default;
        value = default;
        if (revision <= Floor) return false;
        if (IsAtLevel3 && TryFind(_view.System, EtcdHistoryRow.KeyOf(revision, part), withValue, out info, out value)) return true;
        var key = revision == Revision ? EtcdHistoryRow.NewestKey : EtcdHistoryRow.SlotKeyOf(revision);
        return part == 0 && !(IsAtLevel3 && revision == Revision) && TryFind(_view.System, key, withValue, out info, out value)
            && EtcdHistoryRow.RevisionsOf(info.Revisions).Mod == revision;
    }

    /// <summary>Whether a part is stored in the format of feature level 3. All later ones then follow it in a scan.</summary>
    public bool HasPart(long revision, int part) => TryFind(_view.System, EtcdHistoryRow.KeyOf(revision, part), withValue: false, out _, out _);

    /// <summary>Ends the previous scan of rows, and scans those of feature level 3 up to a revision.</summary>
    public RecordIterator ScanRows(long revision, int part, long end) => _view.ScanSystem(EtcdHistoryRow.KeyOf(revision, part), EtcdHistoryRow.KeyOf(end));

    /// <summary>Returns the log index of a row, or null if it is gone.</summary>
    public ulong? IndexOf(long revision) =>
        TryFindRow(revision, 0, withValue: true, out _, out var value) ? BinaryPrimitives.ReadUInt64LittleEndian(value) : null;

    /// <summary>Returns the size of a row and when it was stored, without reading it. Null if it is gone.</summary>
    public (int Bytes, long AtMs)? Measure(long revision)
    {
        if (!TryFindRow(revision, 0, withValue: false, out var info, out _)) return null;
        var bytes = _view.System.UnreadBytes;
        for (var part = 1; part < EtcdHistoryRow.PartsOf(info) && HasPart(revision, part); part++) bytes += _view.System.UnreadBytes;
        return (bytes, (long)info.Revision.Timestamp.WallMs);
    }

    /// <summary>Returns the first revision whose row exists, or the next revision.</summary>
    /// <param name="from">No earlier row exists.</param>
    public long OldestRow(long from = 0) => First(from, revision => TryFindRow(revision, 0, withValue: false, out _, out _));

    /// <summary>Returns the first revision whose row exists and has at least a log index, or the next revision.</summary>
    public long FirstRowFrom(ulong index) => First(from: 0, revision => IndexOf(revision) >= index);

    /// <summary>Rows are dropped in the order of their revisions, so this is a binary search.</summary>
    private long First(long from, Predicate<long> test)
    {
        var (low, high) = (Math.Max(from, Floor + 1), Revision + 1);
        for (var middle = low; low < high; middle = low + ((high - low) / 2))
        {
            if (test(middle)) high = middle;
            else low = middle + 1;
        }

        return low;
    }

    private bool TryFind(ReadView view, ReadOnlySpan<byte> key, bool withValue, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        var maxBytes = !withValue ? 0 : _mayWait ? int.MaxValue : Runtime.NodeContext.MaxBytesNow;
        var isFound = TryFind(view, key, maxBytes, out info, out value, out var isUnread);
        NeedsWorker |= withValue && isUnread;
        return isFound && !(withValue && isUnread);
    }

    private bool TryFind(ReadView view, ReadOnlySpan<byte> key, int maxBytes, out RecordInfo info, out ReadOnlySpan<byte> value, out bool isUnread)
    {
        var lookup = _mayWait
            ? view.Find(key, includeOverlay: false, maxBytes, out info, out value)
            : view.FindInMemory(key, includeOverlay: false, maxBytes, out info, out value);
        NeedsWorker |= lookup == Lookup.NeedsDisk;
        isUnread = lookup == Lookup.ValueTooLarge;
        return lookup is not (Lookup.Absent or Lookup.NeedsDisk) && !info.IsDead(HybridTime.MsOf(view.LogTime));
    }
}
