using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>A lease of a <see cref="WritePlan"/>, after the operations so far. Each operation returns why it fails, or null.</summary>
internal sealed class PlannedLease
{
    private readonly PlannedRecords _records;
    private readonly ulong _id;
    private Lease? _lease;
    private List<byte[]>? _keys;
    private bool _isLeaseChanged;
    private bool _areKeysChanged;

    public PlannedLease(PlannedRecords records, ulong id)
    {
        (_records, _id) = (records, id);
        if (records.FindSystem(LeaseRecords.KeyOf(id)) is not { } stored) return;
        Before = stored.Revision;
        _lease = LeaseRecords.LeaseIn(id, stored.Value, stored.Revision.Version);
    }

    public ulong Id => _id;

    /// <summary>The revision of the lease before the entry. None if there was no lease.</summary>
    public Revision Before { get; }

    private List<byte[]> Keys => _keys ??= LeaseRecords.KeysIn(_records.FindSystem(LeaseRecords.ListKeyOf(_id))?.Value);

    public OperationFailure? Grant(byte[] name, long ttlMs, string owner)
    {
        if (_lease is not null) return OperationFailure.LeaseExists;
        (_lease, _keys, _isLeaseChanged) = (new Lease(_id, name, ttlMs, default) { Owner = owner }, [], true);
        return null;
    }

    /// <param name="name">It must be that of the grant, because the caller's token was checked against it.</param>
    public OperationFailure? Renew(ReadOnlySpan<byte> name)
    {
        if (_lease is null || !name.SequenceEqual(_lease.Name)) return OperationFailure.LeaseGone;
        _isLeaseChanged = true;
        return null;
    }

    public OperationFailure? Revoke(in WriteOperationView operation)
    {
        if (Renew(operation.Key) is { } failure) return failure;
        if (!WriteEntry.Holds(operation, !Before.IsNone, Before)) return OperationFailure.Condition;
        foreach (var key in Keys.Where(IsAttached).OrderBy(key => (ReadOnlyMemory<byte>)key, KeyComparer.Instance)) _records.Set(key, null, byLease: true);
        _areKeysChanged |= Keys.Count > 0;
        (_lease, _keys) = (null, []);
        return null;
    }

    public OperationFailure? Attach(byte[] key)
    {
        if (_lease is null) return OperationFailure.LeaseGone;
        if (Keys.Exists(listed => listed.AsSpan().SequenceEqual(key))) return null;
        if (!HasRoomFor(key)) Keys.RemoveAll(listed => !IsAttached(listed));
        if (!HasRoomFor(key)) return OperationFailure.LeaseFull;
        Keys.Add(key);
        _areKeysChanged = true;
        return null;
    }

    /// <summary>Writes the system records. Returns null if only keys were attached.</summary>
    public LeaseChange? Apply(PartitionStore store, in CommittedEntry entry)
    {
        if (_areKeysChanged) Put(store, entry.Revision, LeaseRecords.ListKeyOf(_id), Keys.Count == 0 ? null : LeaseRecords.ValueOf(Keys));
        if (!_isLeaseChanged) return null;
        Put(store, entry.Revision, LeaseRecords.KeyOf(_id), _lease is null ? null : LeaseRecords.ValueOf(_lease));
        return new LeaseChange(_id, _lease is null ? null : _lease with { Version = entry.Version });
    }

    private static void Put(PartitionStore store, Revision entry, byte[] key, byte[]? value) =>
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry, 0, IsTombstone: value is null));

    private bool IsAttached(byte[] key) => _records.Find(key, maxValueBytes: 0)?.Lease == _id;

    private bool HasRoomFor(byte[] key) => Keys.Count < Limits.LeaseKeys && Keys.Sum(listed => listed.Length) + key.Length <= Limits.LeaseKeyBytes;
}
