using System.Buffers.Binary;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Etcd.StateMachine;

/// <summary>
/// Makes the <see cref="EtcdHistoryRow"/> of one entry. <see cref="Read"/> fetches what that needs before the store changes, because it may need the disk.
/// </summary>
internal sealed class PlannedEtcdHistory(PlannedRecords records) : IPlannedHistory
{
    /// <summary>A row keeps a previous value up to this size. Below feature level 3, that holds for all its previous values together.</summary>
    private const int MaxPreviousBytes = 4 << 20;

    /// <summary>An entry is applied in memory, so its row keeps no more previous values than these.</summary>
    private const int MaxAllPreviousBytes = 32 << 20;

    private readonly Dictionary<ReadOnlyMemory<byte>, HistoryRecord?> _current = new(KeyComparer.Instance);
    private EtcdHistoryRowWriter? _row;
    private PlannedRecord? _newest;
    private bool _isRead;
    private int _previousBytes;
    private RevisionState? _state;
    private Dictionary<ReadOnlyMemory<byte>, EtcdOrigin>? _origins;

    /// <summary>The revision before which the entry compacts the history, or 0.</summary>
    private long _raised;
    private byte[]? _skipped;

    /// <summary>Whether a key that was read has a history.</summary>
    public bool IsEnabled => _newest is not null;

    /// <summary>The largest previous value that the row still keeps.</summary>
    public int PreviousRoom => Math.Min(MaxPreviousBytes, (_state is null ? MaxPreviousBytes : MaxAllPreviousBytes) - _previousBytes);

    /// <summary>The etcd revision after the entry's changes, or 0 if no key has a history.</summary>
    public long RevisionAfter => IsEnabled ? Revision + (_row is null ? 0 : 1) : 0;

    private long Revision => _state?.Revision ?? EtcdHistoryRow.RevisionsOf(_newest!.Revisions).Mod;

    /// <summary>Whether a key has a history, and that has a <see cref="RevisionState"/>.</summary>
    public bool IsAtLevel3(ReadOnlySpan<byte> key) => Covers(key) && _state is not null;

    public void Read(byte[] key)
    {
        if (!Covers(key) || _current.ContainsKey(key)) return;
        _current[key] = records.FindUnwritten(key, PreviousRoom) is { } stored ? PreviousOf(stored) : null;
    }

    /// <summary>Notes what a key that the entry puts had in etcd.</summary>
    public void Import(byte[] key, EtcdOrigin origin) => (_origins ??= new(KeyComparer.Instance))[key] = origin;

    /// <summary>Plans an <see cref="EtcdImportOperations.Raise"/>. It takes effect after the entry's changes.</summary>
    public void Raise(long revision)
    {
        ReadState();
        _skipped = records.FindSystem(SkippedRevisions.Key)?.Value;
        var compacted = records.FindSystem(EtcdHistoryRow.CompactedKey)?.Value;
        if (compacted is null || revision > BinaryPrimitives.ReadInt64LittleEndian(compacted))
            _raised = Math.Max(_raised, revision);
    }

    /// <summary>Returns a record as the row will keep it. It must have been read with <see cref="PreviousRoom"/>.</summary>
    public HistoryRecord? PreviousOf(PlannedRecord stored)
    {
        _previousBytes += stored.Value?.Length ?? 0;
        return EtcdHistoryRow.RecordOf(stored.Revision, stored.ExpiresAtMs, stored.Revisions, stored.Lease, stored.Value);
    }

    /// <summary>
    /// Adds the etcd revisions to the record, and the change to the row. For one of the <see cref="DeletedKeys"/>, the
    /// caller passes the previous record.
    /// </summary>
    public void Put(
        in CommittedEntry entry, byte[] key, byte[]? value, ref RecordInfo info, bool byLease, HistoryRecord? deleted)
    {
        var (isLive, previous) = (!info.IsPerishable, deleted);
        if ((deleted is not null || _current.TryGetValue(key, out previous)) && (isLive || previous is not null))
        {
            var next = Revision + 1;
            if (isLive) info = info with { Revisions = RevisionsOf(key, previous, next) };
            var record = new HistoryRecord(info.Revision.ToWire(), info.Revisions.Create, next, info.Revisions.Version, info.Lease, isLive ? value : null);
            if (deleted is null) _current[key] = isLive ? record : null;
            _row ??= new EtcdHistoryRowWriter(entry.Version.Index, hasParts: _state is not null);
            _row.Add(new HistoryChange(key, record, previous, byLease));
        }
    }

    /// <summary>Writes the row if a key has changed, and then raises the revision.</summary>
    public void Write(IRecordWriter store, in CommittedEntry entry, WriteOperations operations)
    {
        WriteRow(store, entry);
        if (_raised == 0) return;
        var info = new RecordInfo(entry.Revision, 0, IsTombstone: false);
        if (_raised > RevisionAfter)
        {
            // This also turns the history on, so that a listener that starts later continues here.
            EtcdHistoryRow.PutState(store, entry, RevisionState.At(_raised, entry.Version.Index));
            var skipped = new SkippedRevisions(RevisionAfter, _raised).AddTo(_skipped);
            store.PutSystem(entry.Version.Index, SkippedRevisions.Key, skipped, info);
        }
        else
        {
            var value = EtcdHistoryRow.CompactedAt(_raised);
            store.PutSystem(entry.Version.Index, EtcdHistoryRow.CompactedKey, value, info);
        }
    }

    /// <summary>An origin can neither put the creation into the future, nor lower the version.</summary>
    private KeyRevisions RevisionsOf(byte[] key, HistoryRecord? previous, long next)
    {
        var (created, version) = _origins?.GetValueOrDefault(key) ?? default;
        created = created > 0 ? Math.Min(created, next) : previous?.CreateRevision ?? next;
        return new KeyRevisions(created, next, Math.Max(version, (previous?.Version ?? 0) + 1));
    }

    private void WriteRow(IRecordWriter store, in CommittedEntry entry)
    {
        if (_row is null) return;
        _row.Put(store, entry, Revision + 1);
        if (_state is { } state) EtcdHistoryRow.PutState(store, entry, state with { Revision = Revision + 1 });
        else EtcdHistoryRow.PutInSlot(store, entry, Revision, _newest!.Value!);
    }

    private bool Covers(ReadOnlySpan<byte> key)
    {
        if (!EtcdKeys.Contains(key)) return false;
        ReadState();
        return IsEnabled;
    }

    private void ReadState()
    {
        if (_isRead) return;
        (_newest, _isRead) = (records.FindSystem(EtcdHistoryRow.NewestKey), true);
        _state = RevisionState.Of(_newest?.Value, records.Applied);
    }
}
