using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.FastWrites.StateMachine;

/// <summary>A detached write that enters the log late: a <see cref="MergeHead"/>, then operations. <see cref="MergeApplier"/> resolves its conflicts.</summary>
internal sealed class MergeEntry : EntryHandler
{
    public override bool IsWellFormed(ReadOnlySpan<byte> payload) => EntryOperations.AreWellFormed(payload, MergeHead.OperationsAt, isDetached: true);

    public override string? UnknownOf(ReadOnlySpan<byte> payload) => EntryOperations.UnknownIn(EntryOperations.OfMerge(payload));

    public override bool NeedsDisk(PartitionStore store, ReadOnlySpan<byte> payload, bool isAwaited) =>
        MergeRecords.FromMemory(store, default, payload) is null;

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) =>
        new MergeRecords(index, payload);

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        if (((MergeRecords?)records ?? MergeRecords.FromMemory(store, entry.Version.Index, entry.Payload)) is not { } read) return false;
        outcome = outcome with { Merge = MergeApplier.Apply(store, entry, read) };
        if (outcome.Merge == MergeResult.Repeat) store.Skip(entry.Payload.Length);
        return true;
    }

    public override void FollowUp(IApplyListener replica, LogIndex index, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome) =>
        replica.OnMerge(MergeHead.Read(payload), outcome.Merge);
}
