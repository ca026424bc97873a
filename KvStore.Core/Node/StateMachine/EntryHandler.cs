using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.StateMachine;

/// <summary>
/// Defines one kind of log entry: how it is checked, which records it needs, how it is applied, and what the replica does afterwards. A handler has no
/// state, and all partitions share it.
/// </summary>
internal abstract class EntryHandler
{
    /// <summary>Whether an <see cref="EntryId"/> may follow the header.</summary>
    public virtual bool AllowsId => false;

    /// <summary>Whether even a full follower accepts the entry and all before it, because Raft makes no progress otherwise.</summary>
    public virtual bool BypassesFlowControl => false;

    /// <summary>Whether the header is followed by exactly what this kind needs. The payload may hold any bytes behind its header.</summary>
    public abstract bool IsWellFormed(ReadOnlySpan<byte> payload);

    /// <summary>Names a part of a well-formed entry that only a newer release knows, or returns null.</summary>
    public virtual string? UnknownOf(ReadOnlySpan<byte> payload) => null;

    /// <summary>Whether the entry depends on a record that is not in memory now.</summary>
    /// <param name="isAwaited">See <see cref="CommittedEntry.IsAwaited"/>.</param>
    public virtual bool NeedsDisk(PartitionStore store, ReadOnlySpan<byte> payload, bool isAwaited) => false;

    /// <summary>Lists the records that the entry depends on, for another thread to read. A kind that can need the disk overrides this.</summary>
    public virtual EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) =>
        throw new InvalidOperationException($"log entry kind {payload[0]} depends on no records");

    /// <summary>
    /// Writes the entry's effects to the store, which the caller then publishes. The effects may depend only on the entry and the store. Returns false, and
    /// changes nothing, if a record is not in memory.
    /// </summary>
    /// <param name="records">The result of <see cref="RecordsFor"/> after it was read. If it is null, only records in memory are used.</param>
    /// <param name="outcome">Arrives as a plain success.</param>
    public abstract bool TryApply(PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome);

    /// <summary>Tells a running replica about the applied entry, before Raft learns of it. Forced recovery applies entries without this step.</summary>
    public virtual void FollowUp(IApplyListener replica, LogIndex index, ReadOnlySpan<byte> payload, in PartitionStateMachine.Outcome outcome)
    {
    }
}

/// <summary>An entry that is being applied.</summary>
/// <param name="before">The applied state before the entry.</param>
internal readonly ref struct CommittedEntry(in AppliedState before, Primitives.Version version, ReadOnlySpan<byte> payload)
{
    private readonly ulong _logTimeBefore = before.LogTime;

    public Primitives.Version Version { get; } = version;

    public EntryHeader Header { get; } = EntryHeader.Read(payload);

    public ReadOnlySpan<byte> Payload { get; } = payload;

    /// <summary>The greatest timestamp of the log up to and including this entry, in hybrid clock ticks.</summary>
    public ulong LogTime => Math.Max(_logTimeBefore, Header.Ticks);

    /// <summary>The log time in ms since the Unix epoch.</summary>
    public long TimeMs => HybridTime.MsOf(LogTime);

    /// <summary>Whether a client waits at this replica. This decides how much the outcome reports, never what the entry does.</summary>
    public bool IsAwaited { get; init; }

    /// <summary>The immutable array that holds a large entry, which the store may share. It is null for other entries.</summary>
    public byte[]? LargeArray { get; init; }

    /// <summary>Null if no watch follows the partition on this node.</summary>
    public IChangeListener? Changes { get; init; }

    public Revision Revision => new(Version, Header.Timestamp);

    /// <summary>Stores a user's record or tombstone. Every entry must do that here, or watches miss it.</summary>
    /// <param name="byLease">Whether the end of its lease deletes the record.</param>
    public void Put(IRecordWriter store, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info, bool byLease = false)
    {
        store.Put(Version.Index, key, value, info);
        Notify(key, value, info, byLease);
    }

    /// <summary>Tells the watches of a record that is stored.</summary>
    public void Notify(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info, bool byLease) =>
        Changes?.OnChange(!info.IsTombstone ? ChangeKind.Put : byLease ? ChangeKind.LeaseEnded : ChangeKind.Delete, key, value, info);
}

/// <summary>Receives what entries do to the records of users, before readers can see it.</summary>
internal interface IChangeListener
{
    void OnChange(ChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info);
}

/// <summary>The effects that entries have on a running replica, outside its store.</summary>
internal interface IApplyListener
{
    void OnConfiguration(RaftConfiguration configuration);

    void OnMerge(in MergeHead write, MergeResult result);

    void OnHash(LogIndex index, in EntryHeader header);

    void OnLease(LeaseChange change);
}
