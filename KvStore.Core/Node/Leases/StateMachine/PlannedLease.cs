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
    private readonly LeaseCaller? _caller;
    private readonly Dictionary<int, List<ListedKey>> _lists = [];
    private readonly SortedSet<int> _changed = [];
    private Lease? _lease;
    private bool _isLeaseChanged;

    /// <summary>Whether the time to live begins again.</summary>
    private bool _isRenewed;

    /// <param name="caller">Null if the entry names none. Then everything is allowed.</param>
    public PlannedLease(PlannedRecords records, ulong id, LeaseCaller? caller)
    {
        (_records, _id, _caller) = (records, id, caller);
        if (records.FindSystem(LeaseRecords.KeyOf(id)) is not { } stored) return;
        Before = stored.Revision;
        _lease = LeaseRecords.LeaseIn(id, stored.Value, stored.Revision.Version);
    }

    public ulong Id => _id;

    /// <summary>The revision of the lease before the entry. None if there was no lease.</summary>
    public Revision Before { get; }

    private Attacher CallerKind => _caller is null ? Attacher.Unknown
        : _caller.Token == _lease!.Owner ? Attacher.Owner
        : _caller.MayWrite(_lease.Name) ? Attacher.Other
        : Attacher.Guest;

    public OperationFailure? Grant(byte[] name, long ttlMs, string owner)
    {
        if (_lease is not null) return OperationFailure.LeaseExists;
        (_lease, _lists[First], _isRenewed) = (new Lease(_id, name, ttlMs, default) { Owner = owner }, [], true);
        return null;
    }

    /// <param name="name">It must be that of the grant, because the caller's token was checked against it.</param>
    public OperationFailure? Renew(ReadOnlySpan<byte> name) =>
        Touch(name) ?? (_lease!.IsEvicted ? OperationFailure.Evicted : null);

    /// <summary>Whether the lease is that of a lock with this key.</summary>
    public bool Locks(ReadOnlySpan<byte> key) => _lease is { IsLock: true } && key.SequenceEqual(_lease.Name);

    /// <summary>Marks the lease if the next operation acquires, confirms or evicts its lock.</summary>
    public void NoteLock(in WriteOperationView operation)
    {
        if (_lease is null || !operation.Key.SequenceEqual(_lease.Name)) return;
        var isOwnPut = operation.Kind == WriteKind.Put && operation.Lease == _id;
        var acquires = isOwnPut && Before.IsNone && operation.ConditionKind == ConditionKind.IfAbsent;

        // A lock that is older than feature level 8 gets its mark with a renewal.
        var confirms = _isRenewed && !_lease.IsLock && LockGuard.IsHolderCheck(operation) && IsAttached(_lease.Name);
        if (acquires || confirms) _lease = _lease with { IsLock = true };
        else if (isOwnPut && _lease is { IsLock: true, IsEvicted: false } && IsRewrite(operation))
            (_lease, _isLeaseChanged) = (_lease with { IsEvicted = true }, true);
    }

    public OperationFailure? Revoke(in WriteOperationView operation)
    {
        if (Touch(operation.Key) is { } failure) return failure;
        if (!WriteEntry.Holds(operation, !Before.IsNone, Before)) return OperationFailure.Condition;
        var listed = new List<byte[]>();
        foreach (var place in Places())
        {
            if (ListAt(place).Count > 0) _changed.Add(place);
            listed.AddRange(ListAt(place).Select(one => one.Key).Where(key => key.Length > 0));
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
        if (TryUpdate(First, key)) return null;
        if (!LeaseRecords.HasBuckets(first))
        {
            var mayHaveBuckets = _records.EtcdHistory.IsAtLevel3(key);
            if (TryAdd(First, key, mayHaveBuckets ? KeysBeforeBuckets : Limits.LeaseKeys)) return null;
            if (!mayHaveBuckets) return OperationFailure.LeaseFull;
            first.Add(new ListedKey([]));
            _changed.Add(First);
        }

        var bucket = (int)(StableHash.Of(key) % LeaseRecords.Buckets);
        return TryUpdate(bucket, key) || TryAdd(bucket, key, KeysPerBucket) ? null : OperationFailure.LeaseFull;
    }

    /// <summary>Writes the system records. Returns null if only keys were attached.</summary>
    public LeaseChange? Apply(PartitionStore store, in CommittedEntry entry)
    {
        foreach (var place in _changed) Put(store, entry.Revision, KeyOf(place), _lists[place] is [_, ..] keys ? LeaseRecords.ValueOf(keys) : null);
        if (!_isLeaseChanged && !_isRenewed) return null;
        Put(store, entry.Revision, LeaseRecords.KeyOf(_id), _lease is null ? null : LeaseRecords.ValueOf(_lease));
        var lease = _lease is null ? null : _lease with { Version = entry.Version };
        return new LeaseChange(_id, lease, Before.IsNone) { IsRenewed = _isRenewed };
    }

    private static void Put(PartitionStore store, Revision entry, byte[] key, byte[]? value) =>
        store.PutSystem(entry.Version.Index, key, value, new RecordInfo(entry, 0, IsTombstone: value is null));

    private OperationFailure? Touch(ReadOnlySpan<byte> name)
    {
        if (_lease is null || !name.SequenceEqual(_lease.Name)) return OperationFailure.LeaseGone;
        if (HasForbiddenKey()) return OperationFailure.LeaseDenied;
        _isRenewed = true;
        return null;
    }

    /// <summary>Whether a put changes only the revision that it requires. That is how `lock --evict` writes.</summary>
    private bool IsRewrite(in WriteOperationView put) => put.ConditionKind == ConditionKind.IfRevision
        && _records.Find(_lease!.Name, put.Value.Length) is { Value: { } value } record && record.Lease == _id
        && put.Value.SequenceEqual(value);

    /// <summary>
    /// Whether a renewal or a revocation would reach a key that the caller may not write. For the owner, only the keys
    /// that it has attached count. Otherwise another token could lock it out with one put.
    /// </summary>
    private bool HasForbiddenKey() => _caller is { Prefixes.Count: > 0 } && Listed().Any(listed =>
        (CallerKind == Attacher.Owner ? listed.By == Attacher.Owner : listed.By != Attacher.Guest)
        && !_caller.MayWrite(listed.Key) && IsAttached(listed.Key));

    private IEnumerable<int> Places() =>
        Enumerable.Range(First, LeaseRecords.HasBuckets(ListAt(First)) ? 1 + LeaseRecords.Buckets : 1);

    private IEnumerable<ListedKey> Listed() => Places().SelectMany(ListAt).Where(listed => listed.Key.Length > 0);

    /// <summary>Returns false if the list lacks the key. A key stays the owner's if another token puts it.</summary>
    private bool TryUpdate(int place, byte[] key)
    {
        var keys = ListAt(place);
        var at = keys.FindIndex(listed => listed.Key.AsSpan().SequenceEqual(key));
        if (at < 0) return false;
        if (keys[at].By == CallerKind || (CallerKind != Attacher.Owner && IsAttached(key))) return true;
        keys[at] = new ListedKey(key, CallerKind);
        _changed.Add(place);
        return true;
    }

    private byte[] KeyOf(int place) => place == First ? LeaseRecords.ListKeyOf(_id) : LeaseRecords.BucketKeyOf(_id, place);

    private List<ListedKey> ListAt(int place) =>
        _lists.TryGetValue(place, out var keys) ? keys : _lists[place] = LeaseRecords.KeysIn(_records.FindSystem(KeyOf(place))?.Value);

    private bool IsAttached(byte[] key) => _records.Find(key, maxValueBytes: 0)?.Lease == _id;

    private bool TryAdd(int place, byte[] key, int maxKeys)
    {
        var keys = ListAt(place);
        if (!HasRoom())
        {
            // Another token must not erase the sign that the owner uses the lease: see LeaseCalls.IsHandedOn.
            var sign = CallerKind == Attacher.Owner ? null : keys.Find(listed => listed.By == Attacher.Owner).Key;
            keys.RemoveAll(listed => listed.Key != sign && !IsAttached(listed.Key));
        }

        if (!HasRoom()) return false;
        keys.Add(new ListedKey(key, CallerKind));
        _changed.Add(place);
        return true;

        // Guests get half of a list, so that they cannot keep the owner from attaching a key.
        bool HasRoom() => Fits(keys, divisor: 1)
            && (CallerKind != Attacher.Guest || Fits(keys.FindAll(listed => listed.By == Attacher.Guest), divisor: 2));

        bool Fits(List<ListedKey> some, int divisor) => some.Count < maxKeys / divisor
            && some.Sum(listed => listed.Key.Length) + key.Length <= Limits.LeaseKeyBytes / divisor;
    }
}
