using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>An entry that changes nothing. Each replica hashes its records as of this entry, and the proposing node compares the digests (scrub).</summary>
internal sealed class HashEntry : EntryHandler
{
    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Create()
    {
        var payload = new byte[EntryHeader.Size];
        payload[0] = (byte)EntryKind.Hash;
        return payload;
    }

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) => true;

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        store.Skip(entry.Payload.Length);
        return true;
    }

    public override void FollowUp(IApplyListener replica, LogIndex index, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome) =>
        replica.OnHash(index, EntryHeader.Read(payload));
}
