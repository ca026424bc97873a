using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>The records that a <see cref="WriteEntry"/> depends on: those of its conditions, deletes, idempotency id and plan.</summary>
internal sealed class WriteRecords : EntryRecords
{
    private readonly byte[]?[] _keys;
    private readonly RecordInfo?[] _found;
    private readonly bool _includeOverlay;
    private readonly bool _isSystem;
    private readonly byte[]? _id;

    /// <param name="isAwaited">See <see cref="WriteEntry.DependsOnRecord"/>.</param>
    /// <param name="includeOverlay">Whether acknowledged fast writes count before they are applied.</param>
    public WriteRecords(LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited, bool includeOverlay = false)
        : base(index)
    {
        _includeOverlay = includeOverlay;
        var header = EntryHeader.Read(payload);
        _isSystem = header.IsSystem;
        if (header.HasId) _id = IdempotencyTable.KeyOf(EntryId.Read(payload).Id, stackalloc byte[IdempotencyTable.MaxKeyBytes]).ToArray();
        var keys = new List<byte[]?>();
        foreach (var operation in EntryOperations.Of(payload))
        {
            keys.Add(WriteEntry.DependsOnRecord(operation, isAwaited || header.HasId) ? operation.Key.ToArray() : null);
            IsLarge |= operation.Kind == WriteOperationView.DeleteRange;
        }

        _keys = [.. keys];
        _found = new RecordInfo?[_keys.Length];
    }

    /// <summary>The outcome of the first request with the entry's idempotency id. It is null if this request is the first.</summary>
    public FirstVerdict? First { get; private set; }

    /// <summary>A copy of the entry, if it may need a plan.</summary>
    public byte[]? Planned { get; init; }

    /// <summary>The plan of the write, if it needs one.</summary>
    public WritePlan? Plan { get; private set; }

    /// <summary>Finds the record with the key of an operation, which may be a tombstone.</summary>
    /// <param name="operation">The position of the operation in the entry, from 0.</param>
    public bool TryGet(int operation, out RecordInfo info)
    {
        Invariant.Check(IsRead && Corruption is null && _keys[operation] is not null);
        info = _found[operation].GetValueOrDefault();
        return _found[operation] is not null;
    }

    public override void Stage(PartitionStore store, Term term) => Plan?.Stage(new Primitives.Version(term, Index), Planned!);

    protected override void ReadTables(PartitionStore store)
    {
        if (_id is not null) IdempotencyTable.LoadBound(store);
        if (_id is not null && IdempotencyTable.TryFind(store, _id, mayWait: true, out var first)) First = first;
        if (Planned is not null && ReadPolicies(store) is var policies && WritePlan.IsNeededBy(Planned, policies))
            Plan = WritePlan.Make(store, policies, Planned, mayWait: true);
        using var view = _isSystem ? store.PinSystem() : store.Pin();
        for (var i = 0; i < _keys.Length; i++)
            if (_keys[i] is { } key) _found[i] = view.TryGet(key, _includeOverlay, out var info) ? info : null;
    }
}
