using KvStore.Core.Io;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// The records that one entry depends on, read from the tables because not all were in memory. The shard creates this object, another thread reads the
/// records, and then the shard uses them.
/// </summary>
/// <remarks>
/// The records are read while the entry is the next to be applied. So they are valid whatever the cache, a flush or a compaction does meanwhile: they
/// show the keys at the applied index, which does not move.
/// </remarks>
/// <param name="index">The index of the entry, if it has one.</param>
internal abstract class EntryRecords(LogIndex index)
{
    public LogIndex Index => index;

    /// <summary>The shard sets this when it learns that <see cref="Read"/> has ended.</summary>
    public bool IsRead { get; set; }

    /// <summary>Why the records could not be read.</summary>
    public CorruptionException? Corruption { get; private set; }

    /// <summary>Whether the read failed for a transient reason (<see cref="DiskException.IsShortage"/>).</summary>
    public bool MustReadAgain { get; private set; }

    /// <summary>The history policies, if the entry depends on them.</summary>
    public HistoryPolicies? Policies { get; private set; }

    /// <summary>Whether the entry may change so many records that the reads of other partitions must not wait behind it.</summary>
    public bool IsLarge { get; protected init; }

    /// <summary>Reads the records as of the applied state. Blocks on the disk.</summary>
    public void Read(PartitionStore store)
    {
        (Corruption, MustReadAgain) = (null, false);
        try
        {
            ReadTables(store);
        }
        catch (IOException cause) when (cause is CorruptionException or DiskException)
        {
            Corruption = CorruptionException.Of(cause);
            MustReadAgain = Corruption is null;
        }
    }

    /// <summary>Follows <see cref="Read"/> on the same thread if the entry is committed, and does the part of the work that would stall the shard.</summary>
    public virtual void Stage(PartitionStore store, Term term)
    {
    }

    protected abstract void ReadTables(PartitionStore store);

    protected HistoryPolicies ReadPolicies(PartitionStore store) => Policies = KeyHistoryState.PoliciesOf(store, mayWait: true)!;
}
