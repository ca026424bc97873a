using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine.History;

/// <summary>
/// Makes the <see cref="HistoryRow"/> of one entry. <see cref="Read"/> fetches what that needs before the store changes, because it may need the disk.
/// </summary>
internal sealed class PlannedHistory(PlannedRecords records)
{
    /// <summary>A row keeps previous values up to this size. Deleting large records must not cost every watcher its place.</summary>
    private const int MaxPreviousBytes = 4 << 20;

    /// <summary>A row and the changes before it must fit into one reply.</summary>
    private const int MaxRowBytes = 12 << 20;

    private readonly Dictionary<ReadOnlyMemory<byte>, HistoryRecord?> _current = new(KeyComparer.Instance);
    private readonly List<HistoryChange> _changes = [];
    private PlannedRecord? _newest;
    private bool _isRead;
    private int _previousBytes;
    private long _rowBytes;

    /// <summary>Whether a key that was read has a history.</summary>
    public bool IsEnabled => _newest is not null;

    private long Revision => HistoryRow.RevisionsOf(_newest!.Revisions).Mod;

    /// <summary>Notes that the entry may change a key.</summary>
    public void Read(byte[] key)
    {
        if (!EtcdKeys.Contains(key) || _current.ContainsKey(key)) return;
        if (!_isRead) (_newest, _isRead) = (records.FindSystem(HistoryRow.NewestKey), true);
        if (!IsEnabled) return;
        var stored = records.FindStored(key, MaxPreviousBytes - _previousBytes);
        _previousBytes += stored?.Value?.Length ?? 0;
        _current[key] = stored is null ? null : HistoryRow.RecordOf(stored.Revision, stored.ExpiresAtMs, stored.Revisions, stored.Lease, stored.Value);
    }

    /// <summary>Stores a user's record or tombstone, and notes the change if the key has a history.</summary>
    /// <param name="value">It must not change afterwards.</param>
    public void Put(PartitionStore store, in CommittedEntry entry, byte[] key, byte[]? value, RecordInfo info, bool byLease = false)
    {
        var isLive = !info.IsPerishable;
        if (_current.TryGetValue(key, out var previous) && (isLive || previous is not null))
        {
            var next = Revision + 1;
            if (isLive) info = info with { Revisions = new KeyRevisions(previous?.CreateRevision ?? next, next, (previous?.Version ?? 0) + 1) };
            var record = new HistoryRecord(info.Revision.ToWire(), info.Revisions.Create, next, info.Revisions.Version, info.Lease, isLive ? value : null);
            _current[key] = isLive ? record : null;
            _changes.Add(new HistoryChange(key, record, previous, byLease));
            _rowBytes += _changes[^1].Size;
        }

        entry.Put(store, key, value, info, byLease);
    }

    /// <summary>Writes the row, if a key has changed. Returns the etcd revision after the entry, or 0 if no key has a history.</summary>
    public long Apply(PartitionStore store, in CommittedEntry entry)
    {
        if (!IsEnabled) return 0;
        if (_changes.Count == 0) return Revision;
        HistoryRow.PutOlder(store, entry, Revision, _newest!.Value);
        new HistoryRow(entry.Version.Index, _rowBytes <= MaxRowBytes ? _changes : null).PutNewest(store, entry, Revision + 1);
        return Revision + 1;
    }
}
