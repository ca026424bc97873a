using KvStore.Core.Node.StateMachine.History;
using KvStore.Core.Node.StateMachine.KeyHistories;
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
    private readonly List<(byte[] Key, PlannedRecord? Record, bool ByLease)> _writes = [];
    private readonly Dictionary<ReadOnlyMemory<byte>, PlannedRecord?> _written = new(KeyComparer.Instance);

    /// <summary>Whether a record was not in memory. It was taken for absent, so the plan is worthless.</summary>
    public bool NeedsDisk { get; private set; }

    /// <summary>The entry before the planned one.</summary>
    public LogIndex Applied => store.Applied.Index;

    public PlannedHistory History => field ??= new PlannedHistory(this);

    /// <summary>Null if the partition has no history policy.</summary>
    public PlannedKeyHistory? KeyHistory => policies.IsEmpty ? null : field ??= new PlannedKeyHistory(this, policies);

    /// <summary>Returns the live record of a user's key, or null.</summary>
    /// <param name="maxValueBytes">0 if the value does not matter.</param>
    public PlannedRecord? Find(byte[] key, int maxValueBytes)
    {
        if (_written.TryGetValue(key, out var record)) return record?.Value?.Length > maxValueBytes ? record with { Value = null } : record;
        return FindStored(key, maxValueBytes);
    }

    /// <summary>As <see cref="Find(byte[], int)"/>, in the state before the entry.</summary>
    public PlannedRecord? FindStored(byte[] key, int maxValueBytes)
    {
        using var view = store.Pin();
        return Find(view, key, maxValueBytes);
    }

    /// <summary>Returns a system record as it was before the entry, or null.</summary>
    public PlannedRecord? FindSystem(byte[] key)
    {
        using var view = store.PinSystem();
        return Find(view, key, int.MaxValue);
    }

    /// <param name="record">Null deletes the key.</param>
    /// <param name="byLease">Whether the end of its lease deletes it.</param>
    public void Set(byte[] key, PlannedRecord? record, bool byLease = false)
    {
        // A record that is put with an expiry in the past is absent for the next operation, as it is for the next entry.
        _written[key] = record is { ExpiresAtMs: > 0 } && record.ExpiresAtMs <= nowMs ? null : record;
        _writes.Add((key, record, byLease));
        Prepare(key);
    }

    /// <summary>Deletes the stored etcd keys from one up to and including another, unless the entry has written them.</summary>
    public void DeleteRange(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        NeedsDisk |= !mayWait;
        if (NeedsDisk || !History.IsAtLevel3(first)) return;
        using var view = store.PinBoth();
        for (var stored = view.Scan(first, [.. last, 0]); stored.MoveNext();)
        {
            if (stored.Info is not { IsPerishable: false } info || stored.Key.ToArray() is var key && _written.ContainsKey(key)) continue;
            var value = stored.ValueBytes <= History.PreviousRoom ? stored.Value.ToArray() : null;
            History.Read(key, new PlannedRecord(value, 0, info.Lease, info.Revision, info.Revisions));
            Set(key, null);
        }
    }

    /// <summary>Reads what the histories need if the entry changes a key.</summary>
    public void Prepare(byte[] key)
    {
        History.Read(key);
        KeyHistory?.Read(key);
    }

    /// <summary>Stores the record or tombstone of a prepared key.</summary>
    /// <param name="value">It must not change afterwards.</param>
    public void Put(in CommittedEntry entry, byte[] key, byte[]? value, in RecordInfo info, bool byLease = false)
    {
        History.Put(store, entry, key, value, info, byLease);
        KeyHistory?.Put(key, value, info);
    }

    /// <summary>Writes the histories after the last record, and returns what <see cref="PlannedHistory.Apply"/> does.</summary>
    public long Finish(in CommittedEntry entry, WriteOperations operations)
    {
        KeyHistory?.Apply(store, entry, HistoryNote.Of(operations));
        return History.Apply(store, entry);
    }

    /// <inheritdoc cref="PlannedHistory.Apply"/>
    public long Apply(in CommittedEntry entry)
    {
        foreach (var (key, record, byLease) in _writes)
        {
            var info = new RecordInfo(entry.Revision, record?.ExpiresAtMs ?? 0, IsTombstone: record is null) { Lease = record?.Lease ?? 0 };
            Put(entry, key, record?.Value, info with { IsFast = entry.Header.Fast }, byLease);
        }

        return Finish(entry, EntryOperations.Of(entry.Payload));
    }

    /// <summary>The result must not depend on what is in memory. So a value above the size is left out, even if it could be had.</summary>
    private PlannedRecord? Find(in ReadView view, byte[] key, int maxValueBytes)
    {
        var lookup = mayWait
            ? view.Find(key, includeOverlay: false, maxValueBytes, out var info, out var value)
            : view.FindInMemory(key, includeOverlay: false, maxValueBytes, out info, out value);
        NeedsDisk |= lookup == Lookup.NeedsDisk;
        return PlannedRecord.Of(view, lookup, info, value, nowMs);
    }
}
