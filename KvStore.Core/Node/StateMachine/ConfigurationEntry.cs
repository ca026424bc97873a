using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>A new Raft configuration of the partition. Its encoding follows the <see cref="EntryHeader"/>, and it takes effect when it is applied.</summary>
internal sealed class ConfigurationEntry : EntryHandler
{
    public override bool BypassesFlowControl => true;

    /// <summary>Whether a payload is of this kind. Raft needs to know, because it allows one configuration change at a time.</summary>
    public static bool Is(ReadOnlySpan<byte> payload) => payload is [(byte)EntryKind.Configuration, ..];

    public override bool IsWellFormed(ReadOnlySpan<byte> payload)
    {
        try
        {
            RaftConfiguration.Decode(payload[EntryHeader.Size..]);
            return true;
        }
        catch (FormatException)
        {
            return false;
        }
    }

    public override bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        store.SetConfiguration(entry.Payload[EntryHeader.Size..]);
        return true;
    }

    public override void FollowUp(IApplyListener replica, LogIndex index, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome) =>
        replica.OnConfiguration(RaftConfiguration.Decode(payload[EntryHeader.Size..]));
}
