using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>The entry that a new leader appends to commit those of earlier terms (Raft, section 5.4.2). It only advances log time.</summary>
internal sealed class NoOpEntry : EntryHandler
{
    public override bool BypassesFlowControl => true;

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) => true;

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        store.Skip(entry.Payload.Length);
        return true;
    }
}
