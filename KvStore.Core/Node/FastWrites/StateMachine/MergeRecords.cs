using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>The records that a merge depends on, as of the previous entry: the merge mark of its node, and the records of its keys.</summary>
internal sealed class MergeRecords : EntryRecords
{
    private readonly MergeHead _write;
    private readonly ulong _entryTicks;
    private readonly bool _isManual;
    private readonly KeyHistoryNote _note;
    private readonly List<byte[]> _keys = [];
    private readonly RecordInfo?[] _found;
    private readonly byte[]?[] _values;

    public MergeRecords(LogIndex index, ReadOnlySpan<byte> payload)
        : base(index)
    {
        _write = MergeHead.Read(payload);
        _entryTicks = EntryHeader.Read(payload).Ticks;
        foreach (var operation in EntryOperations.OfMerge(payload)) _keys.Add(operation.Key.ToArray());
        _isManual = KeyHistoryNote.IsManual(EntryOperations.OfMerge(payload));
        _note = KeyHistoryNote.Of(EntryOperations.OfMerge(payload));
        _found = new RecordInfo?[_keys.Count];
        _values = new byte[]?[_keys.Count];
    }

    /// <summary>The <see cref="MergeMark"/> of the write's node.</summary>
    public ulong Mark { get; private set; }

    /// <summary>
    /// Whether a batch would bring more bytes of other nodes' values into the journal than one value may have. An entry is applied as a whole, in memory, and
    /// its batch may be small while each of these values is large.
    /// </summary>
    public bool ReplacesTooMuch { get; private set; }

    /// <summary>Whether a key is a held lock. The node that took the write may not have known that.</summary>
    public bool BreaksLock { get; private set; }

    /// <summary>It is set when the records have been read.</summary>
    public PlannedRecords Planned { get; private set; } = null!;

    /// <summary>Returns null if the records are not all in memory.</summary>
    public static MergeRecords? FromMemory(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload)
    {
        var records = new MergeRecords(index, payload);
        return KeyHistoryState.PoliciesOf(store, mayWait: false) is { } policies && records.TryRead(store, policies, mayWait: false) ? records : null;
    }

    protected override void ReadTables(PartitionStore store) => TryRead(store, ReadPolicies(store), mayWait: true);

    /// <summary>Returns false if a record needs the disk and the caller may not block.</summary>
    private bool TryRead(PartitionStore store, HistoryPolicies policies, bool mayWait)
    {
        using (var marks = store.PinSystem())
        {
            var lookup = Find(marks, MergeMark.KeyOf(_write.Node), withValue: true, mayWait, out _, out var value);
            if (lookup == Lookup.NeedsDisk) return false;
            Mark = lookup == Lookup.Found ? MergeMark.TimeIn(value) : 0;
        }

        using var view = store.Pin();
        var nowMs = HybridTime.MsOf(Math.Max(view.LogTime, _entryTicks));
        var capacity = Limits.ValueBytes;
        (ReplacesTooMuch, BreaksLock) = (false, false);
        for (var i = 0; i < _found.Length; i++)
        {
            var lookup = Find(view, _keys[i], withValue: false, mayWait, out var info, out _);
            if (lookup == Lookup.NeedsDisk) return false;
            _found[i] = lookup == Lookup.Absent ? null : info;
            if (_found[i] is { Lease: not 0 and var lease } && !TryNoteLock(store, _keys[i], lease, mayWait)) return false;
            if (lookup == Lookup.Absent || ReplacesTooMuch || !ConflictRule.IsRival(info, _write) || info.IsDead(nowMs)) continue;
            if (Find(view, _keys[i], withValue: true, mayWait, out _, out var value) == Lookup.NeedsDisk) return false;
            capacity -= value.Length;
            ReplacesTooMuch = capacity < 0;
            _values[i] = ReplacesTooMuch ? null : value.ToArray();
        }

        Planned = new PlannedRecords(store, policies.For(_isManual), nowMs, mayWait);
        Planned.KeyHistory?.KeepLargeValues(_note);
        _keys.ForEach(Planned.Prepare);
        return !Planned.NeedsDisk;
    }

    /// <summary>Returns the record with the key of an operation, which may be a tombstone, or null.</summary>
    /// <param name="operation">The position of the operation in the entry, from 0.</param>
    public RecordInfo? Of(int operation) => _found[operation];

    /// <summary>Returns the value of that record, if <see cref="ConflictRule.IsRival"/> holds for it.</summary>
    public byte[]? ValueOf(int operation) => _values[operation];

    private bool TryNoteLock(PartitionStore store, byte[] key, ulong id, bool mayWait)
    {
        using var system = store.PinSystem();
        var lookup = Find(system, LeaseRecords.KeyOf(id), withValue: true, mayWait, out var info, out var value);
        BreaksLock |= lookup == Lookup.Found && !info.IsTombstone
            && LeaseRecords.LeaseIn(id, value, default) is { IsLock: true } lease && lease.Name.SequenceEqual(key);
        return lookup != Lookup.NeedsDisk;
    }

    private static Lookup Find(
        in ReadView view, ReadOnlySpan<byte> key, bool withValue, bool mayWait, out RecordInfo info, out ReadOnlySpan<byte> value)
    {
        if (mayWait) return view.Find(key, includeOverlay: false, withValue ? int.MaxValue : 0, out info, out value);
        if (withValue) return view.FindInMemory(key, includeOverlay: false, out info, out value);
        value = default;
        return view.FindInMemory(key, includeOverlay: false, out info);
    }
}
