using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>A live record, as a <see cref="WritePlan"/> sees it.</summary>
/// <param name="Value">Null if it is larger than the reader has asked for.</param>
internal sealed record PlannedRecord(byte[]? Value, long ExpiresAtMs = 0, ulong Lease = 0, Revision Revision = default, KeyRevisions Revisions = default)
{
    /// <summary>The size of a value that was not read.</summary>
    public int UnreadBytes { get; init; }

    /// <summary>Returns the record that a view has just found, or null if it is dead at a time.</summary>
    public static PlannedRecord? Of(in ReadView view, Lookup lookup, in RecordInfo info, ReadOnlySpan<byte> value, long nowMs) =>
        lookup is Lookup.Absent or Lookup.NeedsDisk || info.IsDead(nowMs) ? null
        : new PlannedRecord(lookup == Lookup.Found ? value.ToArray() : null, info.ExpiresAtMs, info.Lease, info.Revision, info.Revisions)
        {
            UnreadBytes = lookup == Lookup.Found ? 0 : view.UnreadBytes,
        };
}

/// <summary>The records of a partition after the operations that a <see cref="WritePlan"/> has run so far. The store does not change until the end.</summary>
/// <param name="nowMs">Log time.</param>
/// <param name="mayWait">Whether the thread may read from the disk.</param>
internal sealed class PlannedRecords(PartitionStore store, HistoryPolicies policies, long nowMs, bool mayWait)
{
    /// <summary>The event loop copies at most so many bytes of stored values for one entry.</summary>
    private const int MaxCopiedBytes = 64 << 10;

    private readonly List<Write> _writes = [];

    /// <summary>The deleted ranges, each with the number of writes before it.</summary>
    private readonly List<(int Position, DeletedKeys Keys)> _ranges = [];
    private int _keysInRanges;
    private int _copiedBytes;
    private readonly Dictionary<ReadOnlyMemory<byte>, PlannedRecord?> _written = new(KeyComparer.Instance);

    private StagedEntry? _staged;

    /// <summary>Whether a record was not in memory, or the entry is too large for the event loop. The plan is then worthless.</summary>
    public bool NeedsDisk { get; private set; }

    /// <summary>The entry before the planned one.</summary>
    public LogIndex Applied => store.Applied.Index;

    public PlannedEtcdHistory EtcdHistory => field ??= new PlannedEtcdHistory(this);

    /// <summary>Null if the partition has no history policy.</summary>
    public PlannedKeyHistory? KeyHistory => policies.IsEmpty ? null : field ??= new PlannedKeyHistory(this, policies);

    private IPlannedHistory[] Histories => field ??= KeyHistory is null ? [EtcdHistory] : [EtcdHistory, KeyHistory];

    private bool IsLarge =>
        _writes.Count + _keysInRanges + Histories.Sum(static history => history.Records) > store.MaxUnstagedRecords;

    /// <summary>Returns the live record of a user's key, or null.</summary>
    /// <param name="maxValueBytes">0 if the value does not matter.</param>
    public PlannedRecord? Find(byte[] key, int maxValueBytes)
    {
        if (_written.TryGetValue(key, out var record)) return record?.Value?.Length > maxValueBytes ? record with { Value = null } : record;
        return FindUnwritten(key, maxValueBytes);
    }

    /// <summary>As <see cref="Find(byte[], int)"/>, for a value that may be too large for the event loop.</summary>
    public PlannedRecord? FindToCopy(byte[] key, int maxValueBytes)
    {
        if (mayWait) return Find(key, maxValueBytes);
        var record = Find(key, Math.Min(maxValueBytes, MaxCopiedBytes - _copiedBytes));
        _copiedBytes += record?.Value?.Length ?? 0;
        NeedsDisk |= record is { Value: null };
        return record;
    }

    /// <summary>As <see cref="Find(byte[], int)"/>, but of the entry's operations only the deletions of ranges count.</summary>
    public PlannedRecord? FindUnwritten(byte[] key, int maxValueBytes) =>
        FindStored(key, maxValueBytes) is { } stored && (stored.ExpiresAtMs != 0 || !IsInDeletedRange(key)) ? stored : null;

    /// <summary>As <see cref="Find(byte[], int)"/>, in the state before the entry.</summary>
    public PlannedRecord? FindStored(byte[] key, int maxValueBytes) => FindStored(key, maxValueBytes, out _);

    /// <param name="last">What the key's last write has left, even if it is dead. Null after garbage collection.</param>
    public PlannedRecord? FindStored(byte[] key, int maxValueBytes, out RecordInfo? last)
    {
        using var view = store.Pin();
        return Find(view, key, maxValueBytes, out last);
    }

    /// <summary>
    /// Returns a stored value that is too large to copy on the event loop. Null if that is the thread.
    /// </summary>
    public byte[]? FindLarge(byte[] key)
    {
        NeedsDisk |= !mayWait;
        return NeedsDisk ? null : FindStored(key, int.MaxValue)?.Value;
    }

    /// <summary>Returns a system record as it was before the entry, or null.</summary>
    public PlannedRecord? FindSystem(byte[] key)
    {
        using var view = store.PinSystem();
        return Find(view, key, int.MaxValue, out _);
    }

    /// <param name="record">Null deletes the key.</param>
    /// <param name="byLease">Whether the end of its lease deletes it.</param>
    public void Set(byte[] key, PlannedRecord? record, bool byLease = false)
    {
        // A record that is put with an expiry in the past is absent for the next operation, as it is for the next entry.
        _written[key] = record is { ExpiresAtMs: > 0 } && record.ExpiresAtMs <= nowMs ? null : record;
        _writes.Add(new Write(key, record, byLease));
        Prepare(key);
    }

    /// <summary>Deletes the stored etcd keys from one up to and including another, unless the entry has written them.</summary>
    public void DeleteRange(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        NeedsDisk |= !mayWait;
        if (NeedsDisk || !EtcdHistory.IsAtLevel3(first)) return;
        var deleted = new DeletedKeys(new KeyRange(first.ToArray(), (byte[])[.. last, 0]));
        using var view = store.PinBoth();
        for (var stored = view.Scan(first, deleted.Range.End.Span); stored.MoveNext();)
        {
            if (stored.Info is not { IsPerishable: false } info) continue;
            var key = stored.Key.ToArray();
            if (_written.ContainsKey(key) || IsInDeletedRange(key)) continue;
            var value = stored.ValueBytes <= EtcdHistory.PreviousRoom ? stored.Value.ToArray() : null;
            deleted.Add(key, EtcdHistory.PreviousOf(new PlannedRecord(value, 0, info.Lease, info.Revision, info.Revisions))!);
            foreach (var history in Histories)
                if (history != EtcdHistory) history.Read(key);
            _keysInRanges++;
        }

        _ranges.Add((_writes.Count, deleted));
    }

    /// <summary>Reads what the histories need if the entry changes a key.</summary>
    public void Prepare(byte[] key)
    {
        if (NeedsDisk) return;
        foreach (var history in Histories) history.Read(key);
        NeedsDisk |= !mayWait && IsLarge;
    }

    /// <summary>Stores the record or tombstone of a prepared key.</summary>
    /// <param name="value">It must not change afterwards.</param>
    /// <param name="deleted">See <see cref="IPlannedHistory.Put"/>.</param>
    public void Put(
        IRecordWriter output, in CommittedEntry entry, byte[] key, byte[]? value, RecordInfo info, bool byLease = false, HistoryRecord? deleted = null)
    {
        foreach (var history in Histories) history.Put(entry, key, value, ref info, byLease, deleted);
        entry.Put(output, key, value, info, byLease);
    }

    /// <summary>Writes the histories after the last record, and returns <see cref="PlannedEtcdHistory.RevisionAfter"/>.</summary>
    public long Finish(in CommittedEntry entry, WriteOperations operations)
    {
        if (_staged is null) WriteHistories(store, entry, operations);
        foreach (var history in Histories) history.Finish(store, entry);
        return EtcdHistory.RevisionAfter;
    }

    /// <summary>Writes the records and the histories of a large entry to a <see cref="StagedEntry"/>. The store does not change.</summary>
    public void Stage(Primitives.Version version, byte[] payload)
    {
        if (!IsLarge) return;
        _staged = store.Stage(output =>
        {
            var entry = new CommittedEntry(store.Applied, version, payload);
            PutAll(output, entry);
            WriteHistories(output, entry, EntryOperations.Of(payload));
        });
    }

    /// <summary>Stores all writes, and returns what <see cref="Finish"/> does.</summary>
    public long Apply(in CommittedEntry entry)
    {
        if (_staged is null) PutAll(store, entry);
        else Adopt(_staged, entry);
        return Finish(entry, EntryOperations.Of(entry.Payload));
    }

    private void WriteHistories(IRecordWriter output, in CommittedEntry entry, WriteOperations operations)
    {
        foreach (var history in Histories) history.Write(output, entry, operations);
    }

    private void PutAll(IRecordWriter output, in CommittedEntry entry)
    {
        foreach (var write in AllWrites()) Put(output, entry, write.Key, write.Record?.Value, InfoOf(entry, write.Record), write.ByLease, write.Deleted);
    }

    private void Adopt(StagedEntry staged, in CommittedEntry entry)
    {
        store.Adopt(staged);
        if (entry.Changes is null) return;
        foreach (var write in AllWrites()) entry.Notify(write.Key, write.Record?.Value, InfoOf(entry, write.Record), write.ByLease);
    }

    private IEnumerable<Write> AllWrites()
    {
        var done = 0;
        foreach (var (position, keys) in _ranges)
        {
            while (done < position) yield return _writes[done++];
            foreach (var (key, previous) in keys.Read()) yield return new Write(key, null, ByLease: false, previous);
        }

        while (done < _writes.Count) yield return _writes[done++];
    }

    private bool IsInDeletedRange(ReadOnlySpan<byte> key)
    {
        foreach (var (_, keys) in _ranges)
            if (keys.Range.Contains(key)) return true;
        return false;
    }

    private static RecordInfo InfoOf(in CommittedEntry entry, PlannedRecord? record) =>
        new(entry.Revision, record?.ExpiresAtMs ?? 0, IsTombstone: record is null) { Lease = record?.Lease ?? 0, IsFast = entry.Header.Fast };

    /// <summary>The result must not depend on what is in memory. So a value above the size is left out, even if it could be had.</summary>
    private PlannedRecord? Find(in ReadView view, byte[] key, int maxValueBytes, out RecordInfo? last)
    {
        var lookup = mayWait
            ? view.Find(key, includeOverlay: false, maxValueBytes, out var info, out var value)
            : view.FindInMemory(key, includeOverlay: false, maxValueBytes, out info, out value);
        NeedsDisk |= lookup == Lookup.NeedsDisk;
        last = lookup is Lookup.Absent or Lookup.NeedsDisk ? null : info;
        return PlannedRecord.Of(view, lookup, info, value, nowMs);
    }

    /// <param name="Record">Null deletes the key.</param>
    /// <param name="Deleted">The previous record, if the deletion of a range has found the key.</param>
    private readonly record struct Write(byte[] Key, PlannedRecord? Record, bool ByLease, HistoryRecord? Deleted = null);
}
