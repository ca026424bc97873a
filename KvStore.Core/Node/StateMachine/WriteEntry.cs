using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.StateMachine;

/// <summary>A client's write: an optional <see cref="EntryId"/>, then one or more operations, which take effect together or not at all.</summary>
internal sealed class WriteEntry : EntryHandler
{
    public override bool AllowsId => true;

    /// <summary>A fast write has no id, because it may become a detached write, and a merge looks up neither ids nor leases.</summary>
    public override bool IsWellFormed(ReadOnlySpan<byte> payload) =>
        EntryId.IsWellFormed(payload) && !(EntryHeader.MarksId(payload) && (payload[1] & EntryHeader.FastFlag) != 0)
        && EntryOperations.AreWellFormed(payload, EntryOperations.StartOf(payload), isDetached: false)
        && !((payload[1] & (EntryHeader.FastFlag | EntryHeader.SystemFlag)) != 0
            && (WritePlan.ReadsState(payload) || EntryHeader.Read(payload).GuardsLocks));

    public override string? UnknownOf(ReadOnlySpan<byte> payload) => EntryOperations.UnknownIn(EntryOperations.Of(payload));

    public override bool NeedsDisk(PartitionStore store, ReadOnlySpan<byte> payload, bool isAwaited)
    {
        var hasId = EntryHeader.MarksId(payload);
        if (hasId && IdempotencyTable.NeedsDisk(store, payload)) return true;
        foreach (var operation in EntryOperations.Of(payload))
        {
            // To read a large range ahead would only plan it twice.
            if (operation.Kind == WriteOperationView.DeleteRange) return false;
            if (!DependsOnRecord(operation, isAwaited || hasId) && !EtcdKeys.Contains(operation.Key)) continue;
            using var view = ViewFor(payload, store);
            if (view.FindInMemory(operation.Key, includeOverlay: false, out _) == Lookup.NeedsDisk) return true;
        }

        return false;
    }

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) =>
        new WriteRecords(index, payload, isAwaited)
        {
            Planned = store.Policies is { } known && !WritePlan.IsNeededBy(payload, known) ? null : payload.ToArray(),
        };

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        var header = entry.Header;
        var payload = entry.Payload;
        var read = (WriteRecords?)records;
        var nowMs = entry.TimeMs;
        var isAwaited = entry.IsAwaited || header.HasId;
        var isDecided = false;
        if (KeyHistoryState.PoliciesFor(store, records) is not { } policies) return false;
        if (header.HasId && !IdempotencyTable.TryJudge(store, payload, nowMs, read, out isDecided, ref outcome)) return false;
        if (!isDecided && DependsOnRecords(payload, isAwaited) && !TryEvaluate(store, payload, nowMs, isAwaited, read, out outcome)) return false;

        if (!outcome.Applied || isDecided) store.Skip(payload.Length);
        else if (!WritePlan.IsNeededBy(payload, policies)) outcome = outcome with { Current = Write(store, entry) };
        else if ((read?.Plan ?? WritePlan.Make(store, policies, payload, mayWait: false)) is { } plan) outcome = plan.Apply(store, entry, outcome.Existed);
        else return false;

        if (header.HasId && !isDecided) IdempotencyTable.Add(store, entry.Revision, nowMs, payload, outcome);
        return true;
    }

    public override void FollowUp(IApplyListener replica, LogIndex index, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome)
    {
        if (outcome.Lease is { } change) replica.OnLease(change);
    }

    /// <summary>Whether an entry of any kind is a fast write that this release can apply.</summary>
    public static bool IsFast(ReadOnlySpan<byte> payload, out EntryHeader header)
    {
        header = EntryHeader.Read(payload);
        return header is { Kind: EntryKind.Write, Fast: true } && EntryCheck.UnknownOf(payload) is null;
    }

    /// <summary>
    /// Whether the outcome of an operation depends on the record with its key: it has a condition, or it is a delete whose client is told whether the key
    /// existed. A write with an idempotency id counts as awaited, because a client may ask for its outcome later.
    /// </summary>
    public static bool DependsOnRecord(in WriteOperationView operation, bool isAwaited) =>
        (operation.ConditionKind != ConditionKind.None && !operation.IsOnLease) || (isAwaited && operation.Kind == WriteKind.Delete);

    /// <summary>Whether a write has an operation that may add a record or a lease.</summary>
    public static bool TakesSpace(ReadOnlySpan<byte> payload)
    {
        foreach (var operation in EntryOperations.Of(payload))
            if (operation.Kind is WriteKind.Put or WriteKind.Add or WriteKind.Expire or WriteKind.Grant
                or EtcdImportOperations.Put)
                return true;
        return false;
    }

    /// <summary>Whether an operation's condition holds for the record, or the lease, that it names.</summary>
    public static bool Holds(in WriteOperationView operation, bool found, Revision revision) => operation.ConditionKind switch
    {
        ConditionKind.None => true,
        ConditionKind.IfAbsent => !found,
        ConditionKind.IfPresent => found,
        ConditionKind.IfVersion => found && revision.Version == operation.Condition.Revision.FromWire().Version,
        ConditionKind.IfRevision => found && revision == operation.Condition.Revision.FromWire(),
        _ => false,
    };

    /// <summary>Makes a fast write visible to local reads before it is committed. Fast writes never have conditions.</summary>
    public static void ShowInOverlay(PartitionStore store, Term term, LogIndex index, ReadOnlySpan<byte> payload)
    {
        var header = EntryHeader.Read(payload);
        foreach (var operation in EntryOperations.Of(payload))
        {
            var info = InfoOf(operation, new Primitives.Version(term, index), header.Timestamp, header.Fast);
            if (operation.Kind == WriteKind.Put) store.Overlay.Put(index, operation.Key, operation.Value, info);
            else store.Overlay.Delete(index, operation.Key, info);
        }

        store.Overlay.Publish(index);
    }

    /// <summary>Stores a detached write for local reads. The caller publishes it.</summary>
    /// <param name="operations">A count, then the operations.</param>
    public static void PutDetached(PartitionStore store, HybridTimestamp timestamp, ReadOnlySpan<byte> operations)
    {
        foreach (var operation in EntryOperations.InCounted(operations))
            store.Overlay.PutDetached(operation.Key, operation.Value, InfoOf(operation, default, timestamp, isFast: true));
    }

    private static bool DependsOnRecords(ReadOnlySpan<byte> payload, bool isAwaited)
    {
        foreach (var operation in EntryOperations.Of(payload))
            if (DependsOnRecord(operation, isAwaited)) return true;
        return false;
    }

    private static ReadView ViewFor(ReadOnlySpan<byte> payload, PartitionStore store) => EntryHeader.Read(payload).IsSystem ? store.PinSystem() : store.Pin();

    private static Revision Write(PartitionStore store, in CommittedEntry entry)
    {
        var (version, header) = (entry.Version, entry.Header);
        if (entry.LargeArray is { } array) store.Lend(array);
        foreach (var operation in EntryOperations.Of(entry.Payload))
        {
            var info = InfoOf(operation, version, header.Timestamp, header.Fast);
            if (header.IsSystem) store.PutSystem(version.Index, operation.Key, operation.Value, info);
            else if (operation.Kind != WriteKind.Check) entry.Put(store, operation.Key, operation.Value, info);
            else store.Skip(operation.Encoded.Length);
        }

        return entry.Revision;
    }

    /// <summary>Evaluates the conditions in order, up to the first that fails. Returns false if a record is not in memory.</summary>
    private static bool TryEvaluate(
        PartitionStore store, ReadOnlySpan<byte> payload, long nowMs, bool isAwaited, WriteRecords? records, out PartitionStateMachine.Outcome outcome)
    {
        outcome = default;
        var existed = false;
        var position = 0;
        using var view = ViewFor(payload, store);
        foreach (var operation in EntryOperations.Of(payload))
        {
            var at = position++;
            if (!DependsOnRecord(operation, isAwaited)) continue;
            RecordInfo info;
            bool found;
            if (records is not null) found = records.TryGet(at, out info);
            else
            {
                var lookup = view.FindInMemory(operation.Key, includeOverlay: false, out info);
                if (lookup == Lookup.NeedsDisk) return false;
                found = lookup == Lookup.Found;
            }

            found = found && !info.IsDead(nowMs);
            if (operation.Kind == WriteKind.Delete) existed |= found;
            if (Holds(operation, found, info.Revision)) continue;
            outcome = new PartitionStateMachine.Outcome(false, existed, found ? info.Revision : Revision.None, at);
            return true;
        }

        outcome = new PartitionStateMachine.Outcome(true, existed, Revision.None);
        return true;
    }

    private static RecordInfo InfoOf(in WriteOperationView operation, Primitives.Version version, HybridTimestamp timestamp, bool isFast) =>
        new(new Revision(version, timestamp), (long)operation.ExpiryMs, operation.Kind == WriteKind.Delete) { IsFast = isFast };
}
