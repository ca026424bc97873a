using KvStore.Core.Io;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Applies the committed entries of one partition, in order. A condition may need a record that is not in memory. Then another thread reads it
/// (<see cref="NodeContext.ColdReads"/>), and only this queue waits, not the shard. If the record cannot be read, the queue halts until a repair,
/// or until the record can be read again. It also halts at an entry that this release does not know, until a newer release runs here.
/// </summary>
internal sealed class ApplyQueue(
    Shard shard, RaftNode raft, PayloadLog log, PartitionStore store, ReplicaStatus status, ReplicaWrites writes, ReplicaFeeds feeds) : IApplyListener
{
    /// <summary>
    /// Payloads that a slow follower still needs stay in memory up to this size, per partition. Beyond it, they are read from the WAL.
    /// </summary>
    private const long KeepForFollowersBytes = 4L << 20;

    /// <summary>
    /// The records of a larger entry are not prefetched. It is usually a bulk write, and looking its many keys up twice
    /// costs more than it saves.
    /// </summary>
    private const int MaxPrefetchedBytes = 64 << 10;

    /// <summary>After this many entries, the queue checks again whether the storage engine has memory left.</summary>
    private const int CheckInterval = 16;

    /// <summary>
    /// How often a halted queue retries reading its records. The disk error may be transient, and there may be no healthy replica to repair this one from.
    /// </summary>
    private const long ReadAgainMs = 10_000;

    /// <summary>
    /// A Hash entry that is applied later than this, or replayed after a restart, is ignored, because the scrubber no longer waits for its digest.
    /// </summary>
    private const long HashWithinMs = 60_000;

    /// <summary>An entry that waits this long for its records delays the renewals of leases noticeably.</summary>
    private const long LongWaitNs = 250_000_000;

    /// <summary>The last Hash entry that was served, and the generation of the store at that time.</summary>
    private (LogIndex Index, Generation Generation) _hashed;

    /// <summary>The records that the first entry needs. They may still be being read.</summary>
    private EntryRecords? _head;

    private long _parkedNs;
    private long _longWaitEndedNs = long.MinValue;
    private long _stalledReported;
    private long _readAgainAtMs;

    /// <summary>The time since which committed entries have waited, or 0.</summary>
    private long _stalledSinceNs;

    public bool IsHalted => status.Halt is not null;

    /// <summary>Whether the queue waits for a flush, or for the shard's next slice.</summary>
    public bool WaitsForCapacity { get; private set; }

    /// <summary>
    /// Whether the queue waits, and the log behind it, or behind all waiting queues, has reached its bound in memory. Then no more entries are
    /// accepted.
    /// </summary>
    public bool IsFull => IsStalled && (log.MemoryBytes > Context.Options.MaxGroupUncommittedBytes
        || Volatile.Read(ref Context.StalledBytes) > Context.Options.MaxNodeUncommittedBytes);

    public bool IsStalled => IsHalted || _head is not null || WaitsForCapacity;

    /// <summary>When a slow entry last blocked the queue. While one still does, this is the present time.</summary>
    public long LastLongWaitNs => _head is not null && shard.NowNs - _parkedNs > LongWaitNs ? shard.NowNs : _longWaitEndedNs;

    /// <summary>Called for each detached write that is merged while this replica leads.</summary>
    public Action<MergeHead>? Merged { get; set; }

    /// <summary>Called for each entry that grants, renews or revokes a lease.</summary>
    public Action<LeaseChange>? LeaseChanged { get; set; }

    private NodeContext Context => shard.Context;

    /// <summary>Reads ahead the records that a newly appended entry needs, so that they are in memory when it is applied.</summary>
    /// <param name="isAwaited">Whether a client waits for this strong write at this replica.</param>
    public void Prefetch(LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited)
    {
        if (payload.Length > MaxPrefetchedBytes) return;
        if (!IsHalted && EntryCheck.UnknownOf(payload) is null && EntryKinds.Of(payload).NeedsDisk(store, payload, isAwaited))
            ReadAhead(EntryKinds.Of(payload).RecordsFor(store, index, payload, isAwaited), payload.Length);
    }

    /// <summary>Applies entries as far as Raft allows, or up to the first that must wait.</summary>
    public void Run()
    {
        if (IsHalted && _head is { IsRead: true, Corruption: null, MustReadAgain: false })
        {
            Context.Log.Info($"partition {store.Id.Value}: continues after index {raft.Applied}, because the records it needs can be read again");
            Resume();
        }

        if (!IsHalted && _head is not { IsRead: false }) Apply();
        if (!IsStalled) _stalledSinceNs = 0;
        else if (_stalledSinceNs == 0) _stalledSinceNs = shard.NowNs;
        ReleasePayloads();
        ReportStalled(IsStalled ? log.MemoryBytes : 0);
    }

    /// <summary>Nothing more is applied here, and the log is about to be freed.</summary>
    public void OnStopped() => ReportStalled(0);

    /// <summary>
    /// Retries a failed read of the first entry's records: soon after a shortage of descriptors or memory, and rarely after corruption. Called at each tick.
    /// </summary>
    public void RetryRead()
    {
        if (_head is not { IsRead: true } records || (IsHalted ? shard.NowMs < _readAgainAtMs : !records.MustReadAgain)) return;
        _readAgainAtMs = shard.NowMs + ReadAgainMs;
        records.IsRead = false;
        ReadHead(records, raft.Log.TermAt(records.Index));
    }

    /// <summary>A snapshot has replaced the state, so nothing that the old one needed matters any more.</summary>
    public void OnInstalled()
    {
        _head = null;
        if (IsHalted) Resume();
        Context.SystemChanged?.Invoke();
    }

    /// <summary>
    /// Halts the replica until it is repaired, because its digest at an entry differed from the majority's. Does nothing if it was repaired since.
    /// </summary>
    public void OnDifferent(LogIndex index)
    {
        if (IsHalted || _hashed != (index, store.Generation)) return;
        _head = null;
        Halt(ReplicaHalt.Divergence());

        // This must survive a restart, because it may be long until the replica can be repaired.
        var generation = store.Generation;
        Context.ColdReads.Post(store.Id, () => Context.Storage().NoteDifferent(store, generation));
    }

    private void ReportStalled(long bytes)
    {
        if (bytes == _stalledReported) return;
        Interlocked.Add(ref Context.StalledBytes, bytes - _stalledReported);
        _stalledReported = bytes;
    }

    private void Resume()
    {
        status.Halt = null;
        raft.AllowLeading();
    }

    /// <summary>The limit is read for each entry, because a configuration can depose this leader.</summary>
    private void Apply()
    {
        WaitsForCapacity = false;
        var left = 0;
        for (var index = raft.Applied.Next; index <= raft.Applicable; index = index.Next)
        {
            if (left-- == 0)
            {
                left = CheckInterval;
                WaitsForCapacity = Context.Storage().IsFull || !shard.MayApply;
                if (WaitsForCapacity) return;
            }

            var records = _head;
            Invariant.Check(records is null || records.Index == index);
            if (records is { MustReadAgain: true }) return; // The next tick retries.
            if (records?.Corruption is { } corruption)
            {
                Halt(corruption);
                return;
            }

            var term = raft.Log.TermAt(index);
            Invariant.Check(log.TryGet(index, out var payload)); // An entry stays in memory until it is applied.
            if (EntryCheck.UnknownOf(payload) is { } unknown)
            {
                Halt(new NewerReleaseException($"this release does not know {unknown}: install the newer release that the other nodes run"));
                return;
            }

            if (index > raft.Durable) Context.Storage().FlushGate.Require(shard.Log.LastSubmitted);
            var isAwaited = writes.IsAwaited(index, term);
            if (!PartitionStateMachine.TryApply(store, term, index, payload, isAwaited, records, log.LargeArrayOf(index), out var outcome, feeds.Listener))
            {
                Park(EntryKinds.Of(payload).RecordsFor(store, index, payload, isAwaited));
                return;
            }

            _longWaitEndedNs = LastLongWaitNs;
            _head = null;
            EntryKinds.Of(payload).FollowUp(this, index, payload, outcome);
            raft.OnApplied(index);
            shard.OnApplied();
            if (EntryHeader.Read(payload).IsSystem) Context.SystemChanged?.Invoke();
            writes.OnApplied(index, term, outcome, isAwaited ? HoldersOf(index) : default, _stalledSinceNs == 0 ? shard.NowNs : _stalledSinceNs);
        }
    }

    void IApplyListener.OnConfiguration(RaftConfiguration configuration) => raft.ApplyConfiguration(configuration);

    void IApplyListener.OnLease(LeaseChange change) => LeaseChanged?.Invoke(change);

    void IApplyListener.OnMerge(in MergeHead write, MergeResult result)
    {
        if (write.Node == Context.Self)
        {
            // This also runs when the log is replayed after a restart. A new write with a time below the mark would count as merged.
            shard.StampAfter(store.Id, write.Time);
            shard.MergeQueues.Find(store.Id)?.OnMerged(write.Time);
        }

        if (raft.Role != RaftRole.Leader) return;
        Merged?.Invoke(write);
        if (result == MergeResult.Merged) Interlocked.Increment(ref Context.Counters.Merged);
        else if (result == MergeResult.Superseded) Interlocked.Increment(ref Context.Counters.Superseded);
        else Interlocked.Increment(ref Context.Counters.Repeated);
    }

    void IApplyListener.OnHash(LogIndex index, in EntryHeader header)
    {
        if (Context.Clock.WallMs - HybridTime.MsOf(header.Ticks) > HashWithinMs) return;
        _hashed = (index, store.Generation);
        Context.ScrubRequested?.Invoke(store, header.Origin);
    }

    /// <summary>This only brings the blocks into the cache. The records may change again before the entry is applied.</summary>
    private void ReadAhead(EntryRecords records, int bytes) => PoolFor(records).TryPost(store.Id, bytes, () => records.Read(store));

    private WorkerPool PoolFor(EntryRecords records) => records.IsLarge ? Context.LargeEntries : Context.ColdReads;

    private void Park(EntryRecords records)
    {
        (_head, _parkedNs) = (records, shard.NowNs);
        ReadHead(records, raft.Log.TermAt(records.Index));
    }

    private void ReadHead(EntryRecords records, Term term) => PoolFor(records).Post(store.Id, () =>
    {
        records.Read(store);
        if (records is { Corruption: null, MustReadAgain: false }) records.Stage(store, term);
        shard.Post(ShardEvent.ForReplica(store.Id, replica =>
        {
            records.IsRead = true;
            replica.ApplyCommitted();
        }));
    });

    /// <summary>
    /// Log and vote are intact, so the replica still accepts entries and votes. But it answers no reads, because it falls behind, and it does not
    /// lead.
    /// </summary>
    private void Halt(IOException cause)
    {
        var halt = new ReplicaHalt(store.Id, raft.Applied, cause);
        status.Halt = halt;
        _readAgainAtMs = shard.NowMs + ReadAgainMs;
        Interlocked.Increment(ref Context.Counters.PartitionHalts);
        var until = halt.NeedsNewerRelease ? "a newer release runs here" : "it is repaired";
        Context.Log.Warn($"partition {store.Id.Value}: halted after index {raft.Applied}, until {until}: {cause.Message}");
        writes.OnHalted();
        feeds.CloseAll();
        raft.ForbidLeading(shard.NowMs);
    }

    /// <summary>The replicas that certainly hold an entry durably. If another leader committed it, only this replica is known.</summary>
    private NodeList HoldersOf(LogIndex index)
    {
        var holders = index <= raft.Durable ? default(NodeList).With(Context.Self.Value) : default;
        if (raft.Role != RaftRole.Leader) return holders;
        var group = raft.Configuration;
        foreach (var member in group.Voters)
            if (Holds(member, index)) holders = holders.With(member.Node.Value);

        // A change of voters may have been applied a moment ago. The entry behind it was then committed by those before the change.
        foreach (var member in group.VotersOutgoing)
            if (!group.Voters.Contains(member) && Holds(member, index)) holders = holders.With(member.Node.Value);
        return holders;
    }

    private bool Holds(Member member, LogIndex index) =>
        member.Replica != raft.Self && raft.TryGetProgress(member.Replica, out var progress) && progress.Match >= index;

    private void ReleasePayloads()
    {
        var through = raft.Applied;
        if (through < log.FirstInMemory) return;
        if (raft.Role == RaftRole.Leader && log.MemoryBytes * Context.Options.MemoryDivisor < KeepForFollowersBytes)
        {
            foreach (var member in raft.Configuration.Voters)
            {
                if (member.Replica != raft.Self && raft.TryGetProgress(member.Replica, out var progress))
                    through = LogIndex.Min(through, progress.Match);
            }
        }

        log.ReleaseThrough(through);
    }
}
