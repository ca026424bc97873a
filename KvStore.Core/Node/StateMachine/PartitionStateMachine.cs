using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// Applies committed entries to the storage engine, each by the handler of its kind (<see cref="EntryKinds"/>). It is deterministic: it uses the entry,
/// the partition's applied state and log time, but never a clock.
/// </summary>
internal static class PartitionStateMachine
{
    /// <summary>The result of an entry.</summary>
    public readonly record struct Outcome(bool Applied, bool Existed, Revision Current, int FailedAt = 0)
    {
        public MergeResult Merge { get; init; }

        public IdRefusal Refusal { get; init; }

        /// <summary>Why the operation at <see cref="FailedAt"/> failed.</summary>
        public OperationFailure Failure { get; init; }

        /// <summary>The sums and previous values of a write. Null if it has none.</summary>
        public ReturnedValues[]? Results { get; init; }

        /// <summary>The etcd revision after the entry. 0 if the entry names no key with a history, and for the repeat of a write.</summary>
        public long EtcdRevision { get; init; }

        /// <summary>What the entry did to a lease. Null for the repeat of a write.</summary>
        internal LeaseChange? Lease { get; init; }
    }

    /// <summary>
    /// Applies the entry after the store's applied index, and publishes it to readers. Returns false, and changes nothing, if the entry needs a record that
    /// is not in memory. The caller then reads <see cref="EntryHandler.RecordsFor"/> and calls again.
    /// </summary>
    /// <param name="payload">An entry that this release knows (<see cref="EntryCheck.UnknownOf"/>).</param>
    /// <param name="isAwaited">See <see cref="CommittedEntry.IsAwaited"/>.</param>
    /// <param name="around">See <see cref="CommittedEntry.LargeArray"/>.</param>
    internal static bool TryApply(
        PartitionStore store, Term term, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited, EntryRecords? records, byte[]? around, out Outcome outcome,
        IChangeListener? changes = null)
    {
        var entry = new CommittedEntry(store.Applied, new Primitives.Version(term, index), payload)
        {
            IsAwaited = isAwaited,
            LargeArray = around,
            Changes = changes,
        };
        outcome = new Outcome(true, false, Revision.None);
        if (!EntryKinds.Of(payload).TryApply(store, entry, records, ref outcome)) return false;
        store.Publish(new AppliedState(index, term, entry.LogTime));
        return true;
    }
}
