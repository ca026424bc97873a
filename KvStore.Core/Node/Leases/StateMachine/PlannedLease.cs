using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Leases.StateMachine;

/// <summary>A lease of a <see cref="WritePlan"/>, after the operations so far. Each operation returns why it fails, or null.</summary>
internal sealed class PlannedLease
{
    /// <summary>With so many keys in its first list, a lease begins to use buckets.</summary>
    private const int KeysBeforeBuckets = 32;

    /// <summary>Of 10,000 keys, a bucket gets 39 on average, and more than these with a chance of 10^-14.</summary>
    private const int KeysPerBucket = 96;

    /// <summary>The place of the first list among the buckets.</summary>
    private const int First = -1;

    private readonly PlannedRecords _records;
    private readonly ulong _id;
    private readonly Dictionary<int, List<byte[]>> _lists = [];
    private readonly SortedSet<int> _changed = [];
    private Lease? _lease;
    private bool _isLeaseChanged;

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

    public OperationFailure? Grant(byte[] name, long ttlMs, string owner)
    {
        if (_lease is not null) return OperationFailure.LeaseExists;
        (_lease, _lists[First], _isLeaseChanged) = (new Lease(_id, name, ttlMs, default) { Owner = owner }, [], true);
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
        var listed = new List<byte[]>();
        for (var (place, end) = (First, LeaseRecords.HasBuckets(ListAt(First)) ? LeaseRecords.Buckets : 0); place < end; place++)
        {
            if (ListAt(place).Count > 0) _changed.Add(place);
            listed.AddRange(ListAt(place).Where(key => key.Length > 0));
            ListAt(place).Clear();
        }

        foreach (var key in listed.Where(IsAttached).OrderBy(key => (ReadOnlyMemory<byte>)key, KeyComparer.Instance)) _records.Set(key, null, byLease: true);
        _lease = null;
        return null;
    }

    public OperationFailure? Attach(byte[] key)
    {
        if (_lease is null) return OperationFailure.LeaseGone;
        var first = ListAt(First);
        if (Lists(first, key)) return null;
        if (!LeaseRecords.HasBuckets(first))
        {
            var mayHaveBuckets = _records.EtcdHistory.IsAtLevel3(key);
            if (TryAdd(First, key, mayHaveBuckets ? KeysBeforeBuckets : Limits.LeaseKeys)) return null;
            if (!mayHaveBuckets) return OperationFailure.LeaseFull;
            first.Add([]);
            _changed.Add(First);
        }

        var bucket = (int)(StableHash.Of(key) % LeaseRecords.Buckets);
        return Lists(ListAt(bucket), key) || TryAdd(bucket, key, KeysPerBucket) ? null : OperationFailure.LeaseFull;
    }

    /// <summary>Writes the system records. Returns null if only keys were attached.</summary>
    public LeaseChange? Apply(PartitionStore store, in CommittedEntry entry)
    {
        foreach (var place in _changed) Put(store, entry.Revision, KeyOf(place), _lists[place] is [_, ..] keys ? LeaseRecords.ValueOf(keys) : null);
        if (!_isLeaseChanged) return null;
        Put(store, entry.Revision, LeaseRecords.KeyOf(_id), _lease is null ? null : LeaseRecords.ValueOf(_lease));
        return new LeaseChange(_id, _lease is null ? null : _lease with { Version = entry.Version });
    }

    private static void Put(PartitionStore store, Revision entry, byte[] key, byte[]? value) =>
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry, 0, IsTombstone: value is null));

    private static bool Lists(List<byte[]> keys, byte[] key) => keys.Exists(listed => listed.AsSpan().SequenceEqual(key));

    private byte[] KeyOf(int place) => place == First ? LeaseRecords.ListKeyOf(_id) : LeaseRecords.BucketKeyOf(_id, place);

    private List<byte[]> ListAt(int place) =>
        _lists.TryGetValue(place, out var keys) ? keys : _lists[place] = LeaseRecords.KeysIn(_records.FindSystem(KeyOf(place))?.Value);

    private bool IsAttached(byte[] key) => _records.Find(key, maxValueBytes: 0)?.Lease == _id;

    private bool TryAdd(int place, byte[] key, int maxKeys)
    {
        var keys = ListAt(place);
        if (!HasRoom()) keys.RemoveAll(listed => !IsAttached(listed));
        if (!HasRoom()) return false;
        keys.Add(key);
        _changed.Add(place);
        return true;

        bool HasRoom() => keys.Count < maxKeys && keys.Sum(listed => listed.Length) + key.Length <= Limits.LeaseKeyBytes;
    }
}
