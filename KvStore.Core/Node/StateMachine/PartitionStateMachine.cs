using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// Applies entries to the storage engine. Only this class defines what a log entry means. It is deterministic: it uses the entry, the partition's
/// applied state and log time, but never a clock.
/// </summary>
public static class PartitionStateMachine
{
    /// <summary>The result of an entry.</summary>
    public readonly record struct Outcome(bool Applied, bool Existed, Revision Current, int FailedAt = 0)
    {
        public MergeResult Merge { get; init; }

        public IdRefusal Refusal { get; init; }
    }

    /// <summary>
    /// Whether the result of an operation depends on the record with its key. That is so if it has a condition, or if it is a deletion and somebody
    /// waits to hear whether it deleted something. If the write has an idempotency id, somebody may ask for that later.
    /// </summary>
    internal static bool LooksAtRecord(in WriteOperationView operation, bool isAwaited) =>
        operation.ConditionKind != ConditionKind.None || (isAwaited && operation.Kind == WriteKind.Delete);

    /// <summary>Whether this is true for any operation of an entry.</summary>
    internal static bool LooksAtRecords(ReadOnlySpan<byte> payload, bool isAwaited)
    {
        var header = EntryHeader.Read(payload);
        if (header.Kind != EntryKind.Write) return header.Kind == EntryKind.Merge;
        isAwaited |= header.HasId;
        foreach (var operation in EntryOperations.Of(payload))
            if (LooksAtRecord(operation, isAwaited)) return true;
        return false;
    }

    /// <summary>Whether an entry depends on any record, that of its idempotency id included.</summary>
    internal static bool NeedsRecords(ReadOnlySpan<byte> payload, bool isAwaited) => EntryHeader.MarksId(payload) || LooksAtRecords(payload, isAwaited);

    /// <summary>Whether an entry stores nothing.</summary>
    internal static bool OnlyDeletes(ReadOnlySpan<byte> payload)
    {
        foreach (var operation in EntryOperations.Of(payload))
            if (operation.Kind == WriteKind.Put) return false;
        return true;
    }

    /// <summary>
    /// Applies one committed entry, and publishes it to readers. False, and no change, if it needs a record that is not in memory. Never reads the
    /// disk.
    /// </summary>
    /// <param name="store">At the entry before.</param>
    /// <param name="term">The entry's.</param>
    /// <param name="index">The entry's.</param>
    /// <param name="payload">The entry.</param>
    /// <param name="isAwaited">See <see cref="LooksAtRecord"/>; it decides what the outcome tells, never what the entry does.</param>
    /// <param name="records">What was read from the tables for this entry. Null: only what is in memory counts.</param>
    /// <param name="around">The array of a large entry, which nobody changes any more; null for others.</param>
    /// <param name="outcome">What it did.</param>
    internal static bool TryApply(
        PartitionStore store, Term term, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited, EntryRecords? records, byte[]? around, out Outcome outcome)
    {
        var header = EntryHeader.Read(payload);
        var logTime = Math.Max(store.Applied.LogTime, header.Ticks);
        var nowMs = (long)(logTime >> 16);
        var isDecided = false;
        outcome = new Outcome(true, false, Revision.None);
        if (header.Kind == EntryKind.Merge)
        {
            if ((records?.Merge ?? MergeRecords.FromMemory(store, payload)) is not { } read) return false;
            outcome = outcome with { Merge = MergeApplier.Apply(store, new Primitives.Version(term, index), header, payload, logTime, read) };
        }
        else if (header.HasId && !IdempotencyTable.TryJudge(store, payload, nowMs, records, out isDecided, ref outcome)) return false;
        else if (!isDecided && LooksAtRecords(payload, isAwaited) && !TryJudge(store, payload, nowMs, isAwaited || header.HasId, records, out outcome)) return false;
        if (header.Kind == EntryKind.Configuration) store.SetConfiguration(payload[EntryHeader.Size..]);
        else if (header.Kind == EntryKind.GcHorizon) store.SetGcHorizon(LogIndex.Max(store.GcHorizon, GcHorizonEntry.IndexIn(payload)));
        else if (header.Kind == EntryKind.Write && outcome.Applied && !isDecided)
        {
            if (around is not null) store.Lend(around);
            outcome = outcome with { Current = Write(store, new Primitives.Version(term, index), header, payload) };
        }
        else if (outcome.Merge is MergeResult.None or MergeResult.Repeat) store.Skip(payload.Length);

        if (header.HasId && !isDecided) IdempotencyTable.Add(store, new Revision(new Primitives.Version(term, index), header.Timestamp), payload, outcome);
        store.Publish(new AppliedState(index, term, logTime));
        return true;
    }

    /// <summary>Makes a fast write visible to local reads before it is committed. Fast writes never have conditions.</summary>
    public static void ShowInOverlay(PartitionStore store, Term term, LogIndex index, ReadOnlySpan<byte> payload)
    {
        var header = EntryHeader.Read(payload);
        foreach (var operation in EntryOperations.Of(payload))
        {
            var info = InfoOf(operation, new Primitives.Version(term, index), header.Timestamp, header.Fast);
            if (operation.Kind == WriteKind.Put) store.OverlayPut(index, operation.Key, operation.Value, info);
            else store.OverlayDelete(index, operation.Key, info);
        }

        store.PublishOverlay(index);
    }

    /// <summary>Adds a write that was taken without a primary, for local reads. The caller publishes it.</summary>
    /// <param name="operations">A count, then the operations.</param>
    internal static void PutDetached(PartitionStore store, HybridTimestamp timestamp, ReadOnlySpan<byte> operations)
    {
        foreach (var operation in EntryOperations.InCounted(operations))
            store.PutDetached(operation.Key, operation.Value, InfoOf(operation, default, timestamp, isFast: true));
    }

    /// <summary>The records that an entry is about.</summary>
    internal static ReadView RecordsOf(ReadOnlySpan<byte> payload, PartitionStore store) => EntryHeader.Read(payload).IsSystem ? store.PinSystem() : store.Pin();

    private static Revision Write(PartitionStore store, Primitives.Version version, in EntryHeader header, ReadOnlySpan<byte> payload)
    {
        foreach (var operation in EntryOperations.Of(payload))
        {
            var info = InfoOf(operation, version, header.Timestamp, header.Fast);
            if (header.IsSystem) store.PutSystem(version.Index, operation.Key, operation.Value, info);
            else if (operation.Kind == WriteKind.Put) store.Put(version.Index, operation.Key, operation.Value, info);
            else if (operation.Kind == WriteKind.Delete) store.Delete(version.Index, operation.Key, info);
            else store.Skip(operation.Encoded.Length);
        }

        return new Revision(version, header.Timestamp);
    }

    /// <summary>
    /// Checks the records in the order of the operations, up to the first condition that is not true. The outcome then has this record.
    /// </summary>
    private static bool TryJudge(
        PartitionStore store, ReadOnlySpan<byte> payload, long nowMs, bool isAwaited, EntryRecords? records, out Outcome outcome)
    {
        outcome = default;
        var existed = false;
        var position = 0;
        using var view = RecordsOf(payload, store);
        foreach (var operation in EntryOperations.Of(payload))
        {
            var at = position++;
            if (!LooksAtRecord(operation, isAwaited)) continue;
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
            outcome = new Outcome(false, existed, found ? info.Revision : Revision.None, at);
            return true;
        }

        outcome = new Outcome(true, existed, Revision.None);
        return true;
    }

    private static bool Holds(in WriteOperationView operation, bool found, Revision revision) => operation.ConditionKind switch
    {
        ConditionKind.None => true,
        ConditionKind.IfAbsent => !found,
        ConditionKind.IfVersion => found && revision.Version == operation.Condition.Revision.FromWire().Version,
        ConditionKind.IfRevision => found && revision == operation.Condition.Revision.FromWire(),
        _ => false,
    };

    private static RecordInfo InfoOf(in WriteOperationView operation, Primitives.Version version, HybridTimestamp timestamp, bool isFast) =>
        new(new Revision(version, timestamp), (long)operation.ExpiryMs, operation.Kind == WriteKind.Delete) { IsFast = isFast };
}
