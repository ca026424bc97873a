using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas;

/// <summary>Opens replicas, at the start and while the node runs, and closes them. Any thread.</summary>
/// <remarks>
/// An opening replica is recorded first in the WAL, which voids all earlier records of the partition, and then in the manifest. A closing replica leaves the
/// manifest first. So a crash never leaves a replica without its votes, and no replica uses the entries of an earlier one.
/// </remarks>
internal sealed class ReplicaLifecycle(
    NodeContext context, ReplicaMap replicaMap, StorageEngine storage, WriteAheadLog wal, ISnapshots snapshots,
    OrphanStore orphans, Prng random)
{
    /// <summary>
    /// If a partition is quiet, its followers learn about a commit after this time, or at most after twice as long. On a busy node the next write
    /// mostly comes earlier. Then the commit costs no message, no wake-up and no answer.
    /// </summary>
    private const int CommitNoticeMs = 20;

    /// <summary>This is less than the time between the campaigns of two replicas after their leader has died.</summary>
    private const int PreVoteTimeoutMs = 30;

    /// <summary>Replaying this much log takes no longer than a snapshot, and does not wait in the snapshot queue.</summary>
    private const int MaxReplayBytes = 256 << 10;

    /// <summary>
    /// A stale replica replays at most this fraction of its partition's size. Unlike snapshots, all partitions replay at
    /// once, without a limit on their rate or a check of the disk space.
    /// </summary>
    private const int StaleReplayDivisor = 8;

    private readonly Lock _gate = new();
    private readonly List<(Lsn After, Action Next)> _awaitsLog = [];
    private readonly Lock _closing = new();
    private int _awaited;
    private volatile bool _isAdvancing;

    public void Register(NodeServices services) =>
        services.Every(NodeServices.SecondNs / 2, AdvanceOrphans, onlyIf: () => !_isAdvancing && orphans.HasWork);

    /// <summary>Continues a replica that was here before this start. Call this before the shards run.</summary>
    /// <param name="recovery">The partition's log, as recovered from the WAL.</param>
    /// <param name="detached">The writes of this node that are to be merged. The shards have them already.</param>
    public void Resume(PartitionId id, ReplicaRecovery recovery, DetachedRecovery detached)
    {
        var (held, opened) = Create(storage.Find(id)!, recovery, storage.NewestReplicaOf(id));
        held.Shard.Add(opened);
        replicaMap.Add(held);
        held.Shard.MergeQueues.Find(id)?.OnMerged(MergeMark.Of(held.Store, context.Self));
        if (!recovery.MustRestartLog) return;
        detached.OnLogGone(id);
        held.Shard.Log.AddSnapshot(opened, held.Store.Durable.Index, held.Store.Durable.Term);
    }

    /// <summary>
    /// Opens a new replica, which its leader then fills. Until then it is empty, or has the data of an orphaned replica. Does nothing if the partition is
    /// already here, or if this node once had this replica or a later one: the new one would not know what that one had acknowledged.
    /// </summary>
    /// <param name="groupConfig">The Raft configuration, which contains the replica.</param>
    public void Open(PartitionId partition, ReplicaId replica, RaftConfiguration groupConfig) => snapshots.Run(() =>
    {
        if (IsNew(partition, replica)) VoidLog(partition, () => Begin(partition, replica, groupConfig));
    });

    /// <summary>Ends a replica. Nothing happens if the partition is not here.</summary>
    /// <param name="keepsData">Whether it becomes an orphan. Otherwise its data is removed.</param>
    public void Close(PartitionId partition, bool keepsData)
    {
        lock (_closing)
        {
            if (replicaMap.Find(partition) is not { } held) return;

            // In this order, a forced recovery finds the data at every moment.
            if (keepsData) orphans.OnClosing(held);
            replicaMap.TakeOut(partition);
            held.Shard.Post(ShardEvent.ForShard(shard => shard.Close(partition, OnClosed)));
        }

        void OnClosed(Replica replica)
        {
            replica.Store.Overlay.Clear();
            replicaMap.OnClosed();
            snapshots.Forget(partition);
            snapshots.Run(() =>
            {
                if (keepsData) orphans.OnClosed(partition, LogTail.Of(replica));
                else Drop(partition);
                replica.Dispose();
            });
        }
    }

    /// <summary>Whether an orphaned replica of a partition is here, or one that is about to be.</summary>
    public bool HasOrphan(PartitionId partition) => orphans.IsPending(partition) || IsOrphan(partition);

    /// <summary>Removes the orphaned replica of a partition, if there is one.</summary>
    /// <param name="group">The configuration that makes it needless. It is ignored unless it is newer than the replica.</param>
    public void DropOrphan(PartitionId partition, RaftConfiguration group) => snapshots.Run(() =>
    {
        if (storage.NewestReplicaOf(partition).CompareTo(ReplicaId.AddedAt(group.Index)) >= 0) return;
        if (orphans.TryCancel(partition) || IsOrphan(partition)) Drop(partition);
    });

    /// <summary>Whether neither this replica nor a later one of the partition was ever on this node, as far as the store knows.</summary>
    public bool HasNeverHad(PartitionId partition, ReplicaId replica) => replica.CompareTo(storage.NewestReplicaOf(partition)) > 0;

    /// <summary>The WAL is durable up to this record. Called after every batch. Any thread.</summary>
    public void OnDurable(Lsn through)
    {
        // The WAL stores its durable LSN and loads the count, and VoidLog does the reverse. Without a full fence in
        // both, each could miss the other's store, and the callback would wait for the next batch.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _awaited) == 0) return;
        lock (_gate)
        {
            foreach (var (after, next) in _awaitsLog)
                if (after <= through) snapshots.Run(next);
            _awaitsLog.RemoveAll(wait => wait.After <= through);
            Volatile.Write(ref _awaited, _awaitsLog.Count);
        }
    }

    /// <summary>
    /// Durably discards a log that no replica on this node continues: the node crashed while it closed the replica, or a forced recovery chose another
    /// replica. Fast writes that only this log may have become detached writes. Call this before the shards run.
    /// </summary>
    public void DiscardLog(PartitionId partition, DetachedRecovery recovered)
    {
        var shard = replicaMap.ShardOf(partition);
        var (commit, left) = recovered.LeftOf(partition, context.Self);
        recovered.OnLogGone(partition);
        foreach (var entry in left)
        {
            var payload = new ByteBuffer();
            if (wal.Read(entry.Address, partition, entry.Index, payload) < 0) continue;
            shard.MergeQueues.GetOrAdd(partition).Keep(entry.Time, commit, payload.Written[EntryHeader.Size..]);
            Interlocked.Increment(ref context.Counters.Salvaged);
        }

        shard.Log.Submit();
        VoidLog(partition);
    }

    /// <summary>Voids the partition's records in the WAL, and calls <paramref name="next"/> when that is durable.</summary>
    public void VoidLog(PartitionId partition, Action next)
    {
        var buffer = new WalWriteBuffer();
        buffer.Add(WalRecordType.PartitionDropped, partition, []);
        lock (_gate)
        {
            _awaitsLog.Add((wal.Submit(buffer, new WalAddress[1]), next));
            Volatile.Write(ref _awaited, _awaitsLog.Count);
        }

        Interlocked.MemoryBarrier();
        OnDurable(wal.Durable);
    }

    private void Begin(PartitionId id, ReplicaId replica, RaftConfiguration groupConfig)
    {
        if (!IsNew(id, replica)) return; // The replica was requested twice.
        var configuration = groupConfig.Encode();
        if (storage.Find(id) is { } orphan) storage.Restart(orphan, orphan.Durable, configuration, replica);
        else storage.CreatePartition(id, configuration, replica);
        var store = storage.Find(id)!;
        var (held, opened) = Create(store, new ReplicaRecovery(store.Durable), replica);

        // The shard drops events for a replica that it does not know. So it must get this one before other threads can see it.
        held.Shard.Post(ShardEvent.ForShard(shard => shard.Add(opened)));
        replicaMap.Add(held);
    }

    private bool IsNew(PartitionId id, ReplicaId replica) => (storage.Find(id) is null || IsOrphan(id)) && HasNeverHad(id, replica);

    private bool IsOrphan(PartitionId id) =>
        replicaMap.Find(id) is null && storage.Find(id) is { } store && OrphanedReplica.Is(store);

    private void Drop(PartitionId partition)
    {
        storage.DropPartition(partition);
        VoidLog(partition);
    }

    private void AdvanceOrphans()
    {
        _isAdvancing = true;
        snapshots.Run(() =>
        {
            orphans.Advance(VoidLog);
            _isAdvancing = false;
        });
    }

    private void VoidLog(PartitionId partition) => VoidLog(partition, () => { });

    private (LocalReplica Handle, Replica Replica) Create(PartitionStore store, ReplicaRecovery recovery, ReplicaId replica)
    {
        var status = new ReplicaStatus(store.Id);
        var options = new RaftOptions
        {
            ElectionTimeoutMs = context.Options.TimeoutMs,
            MaxUncommittedBytes = context.Options.MaxGroupUncommittedBytes,
            MaxAppendBytes = context.Options.MaxAppendBytes,
            CommitNoticeMs = CommitNoticeMs,
            MaxReplayBytes = MaxReplayBytes,
            MaxStaleReplayBytes = () => Math.Max(MaxReplayBytes, store.EstimateBytes() / StaleReplayDivisor),
            PreVoteTimeoutMs = PreVoteTimeoutMs,
            AppliesUnsynced = group => !QuorumZones.MayLieInOneOtherZone(context.Topology, context.Self, group),
            Promise = replicaMap.Promises.Of(status),
        };
        var raft = recovery.Finish(options, replica, RaftConfiguration.Decode(store.Configuration), random.Fork());
        var held = new LocalReplica(replica, replicaMap.ShardOf(store.Id), store, status);
        if (storage.IsDifferent(store.Id))
        {
            held.Status.Halt = new ReplicaHalt(store.Id, raft.Applied, ReplicaHalt.Divergence());
            raft.ForbidLeading(0);
        }

        held.Status.LogTicks = recovery.LastTicks;
        var lastTicks = Math.Max(recovery.LastTicks, MergeMark.Of(store, context.Self));
        var opened = new Replica(held.Shard, store.Id, raft, recovery.Log, store, held.Status, wal, snapshots, lastTicks);
        recovery.RestoreFastWrites(opened);
        return (held, opened);
    }
}
