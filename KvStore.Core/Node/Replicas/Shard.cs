using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Leases.Replicas;
using KvStore.Core.Node.Replicas.Admission;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Node.Watches.Replicas;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Owns some of the node's replicas. An event loop runs it while its queue is not empty, and no other thread touches its replicas, so they need no locks. One
/// run is a <i>slice</i>: the shard handles queued events, submits the resulting records of all replicas to the WAL at once, and sends one frame per peer and
/// lane. So all partitions share the cost of a sync (group commit), a frame and a wake-up.
/// </summary>
/// <remarks>
/// <para>
/// The commit path begins when the coordinator queues a write. <see cref="ShardAdmission"/> lets it wait for its turn.
/// <see cref="Replica.OnWrite"/> then checks it, gives the entry a timestamp, and proposes it to Raft. A write that is refused up to here has no
/// index, and never has an effect.
/// </para>
/// <para>
/// At the end of the slice (<see cref="EndSlice"/>), the entry goes to the local WAL and to the followers in parallel. When the local WAL has synced it
/// (<see cref="Replica.OnDurable"/>), a fast write is shown to local reads in the overlay, and acknowledged. A follower's response waits in
/// <see cref="PeerOutbox"/> until its own WAL has synced.
/// </para>
/// <para>
/// When any two disks have the entry, <see cref="ApplyQueue"/> applies it. That evaluates its conditions, and <see cref="ReplicaWrites"/>
/// answers a strong write with the outcome. Its effects are only in the memtable, so a restart replays the log from the last flush.
/// </para>
/// </remarks>
internal sealed class Shard : IWorkItem
{
    /// <summary>A slice takes events that arrive while it runs only until it has handled this many.</summary>
    private const int EventsPerSlice = 512;

    /// <summary>After a crash, all unflushed entries are applied again. The shard must serve peers and clients in between.</summary>
    private const int MaxAppliesPerSlice = 4096;

    private readonly ConcurrentQueue<ShardEvent> _queue = new();
    private readonly ShardQueueLimits _limits;
    private readonly Dictionary<PartitionId, Replica> _replicas = [];
    private readonly List<Replica> _dirty = [];
    private readonly ActiveReplicas _awake = new();
    private readonly Action<Replica> _markDirty;
    private readonly int _number;
    private int _scheduled;
    private int _appliesLeft;
    private long _lastSliceNs;
    private long _oldestAtRiskNs;
    private readonly ShardTimer _timer;
    private readonly HeldRenewals _renewals = new();
    private bool _stopping;
    private bool _awaitsLog;
    private Dictionary<NodeId, ReplicationLag> _lags = [];
    private long _nextLagNs;

    internal Shard(NodeContext context, FeedTable feeds, int number)
    {
        _number = number;
        _limits = new ShardQueueLimits(context.Options);
        (Context, Feeds) = (context, feeds);
        Outbox = new PeerOutbox(context.Transport, context.Counters);
        Log = new ShardLog(context, _dirty);
        MergeQueues = new MergeQueues(this, _replicas);
        Admission = new ShardAdmission(this, _replicas, new Prng((ulong)number));
        _markDirty = MarkDirty;
        _timer = new ShardTimer(context.Scheduler, new WorkItem(() => Post(ShardEvent.Deadline)));
    }

    internal NodeContext Context { get; }

    /// <summary>The feeds of the whole node.</summary>
    internal FeedTable Feeds { get; }

    internal PeerOutbox Outbox { get; }

    internal ShardLog Log { get; }

    internal MergeQueues MergeQueues { get; }

    internal ShardAdmission Admission { get; }

    internal ReplicationInterval Replication { get; } = new();

    internal RaftReady Ready { get; } = new();

    /// <summary>The timings of recent requests for this shard's partitions, wherever they were served. Any thread.</summary>
    internal Recent<RequestTimes> Latest { get; } = new();

    internal EntryMeta[] MetaScratch { get; set; } = new EntryMeta[64];

    /// <summary>The time of this slice.</summary>
    internal long NowNs { get; private set; }

    internal long NowMs => NowNs / 1_000_000;

    /// <summary>When a slice last began or ended (ns since boot). If a shard does not run, its node claims no leadership for it.</summary>
    public long LastSliceNs => Volatile.Read(ref _lastSliceNs);

    /// <summary>When the oldest fast write without a majority was acknowledged (ns since boot). 0 = there is none.</summary>
    public long OldestAtRiskNs => Volatile.Read(ref _oldestAtRiskNs);

    internal IReadOnlyList<ReplicaGcHold>? LeftBehind => MergeQueues.LeftBehind;

    internal IEnumerable<Replica> Partitions => _replicas.Values;

    /// <summary>How far a peer is behind the partitions that this shard leads, as of the last tick. Any thread.</summary>
    public ReplicationLag LagOf(NodeId peer) => Volatile.Read(ref _lags).GetValueOrDefault(peer);

    /// <summary>The number of the shard that owns a partition, on a node with this many shards.</summary>
    internal static int NumberOf(PartitionId partition, int shards) => partition.Value % shards;

    internal void Add(Replica replica)
    {
        _replicas.Add(replica.Id, replica);
        _awake.Wake(replica);
        if (MergeQueues.Find(replica.Id) is { } queue) replica.StampAfter(queue.Writes.LastTime);
    }

    /// <summary>Returns a replica that is calling back on this shard's thread.</summary>
    internal Replica ReplicaOf(PartitionId partition) => _replicas[partition];

    /// <summary>Makes sure that later writes of a partition get greater timestamps.</summary>
    internal void StampAfter(PartitionId partition, ulong ticks) => Find(partition)?.StampAfter(ticks);

    internal void Adopt(PartitionId partition, DetachedList writes) => MergeQueues.Adopt(partition, writes);

    /// <summary>Queues an event that must not be lost, such as a completion or a decision of the node itself.</summary>
    public void Post(in ShardEvent item)
    {
        _queue.Enqueue(item);
        Schedule();
    }

    /// <summary>Queues a write. False if the queue is full. The write then never has an effect.</summary>
    public bool TryPostWrite(PendingWrite write)
    {
        if (!_limits.TryReserveRequest(write.EntryLength)) return false;
        Post(ShardEvent.Write(write));
        return true;
    }

    /// <summary>Queues a read barrier. False when the queue is full.</summary>
    public bool TryPostRead(ReadBarrier barrier)
    {
        if (!_limits.TryReserveRequest(0)) return false;
        Post(ShardEvent.Read(barrier));
        return true;
    }

    /// <summary>Queues messages of a peer. If too many wait, they are dropped and counted, as a network would do.</summary>
    public void PostRaft(NodeId from, PooledBytes messages)
    {
        if (!_limits.TryReserveRaft(messages.Length))
        {
            messages.Release();
            Interlocked.Increment(ref Context.Counters.RaftMessagesDropped);
            return;
        }

        Post(ShardEvent.Raft(from, messages));
    }

    /// <summary>Runs one slice. Called by the scheduler, never by two threads at once.</summary>
    public void Execute()
    {
        NowNs = Context.Clock.BootTimeNs;
        Volatile.Write(ref _lastSliceNs, NowNs);
        _appliesLeft = MaxAppliesPerSlice;
        Admission.BeginSlice();

        // The slice takes all that the loop has read. Events that stayed behind would form a queue without admission, in
        // which Raft's messages wait behind a flood of writes.
        for (var left = Math.Max(EventsPerSlice, _queue.Count); left > 0 && _queue.TryDequeue(out var item); left--)
        {
            if (_stopping) Refuse(item);
            else Handle(item);
        }

        if (!_stopping) EndSlice();
        Volatile.Write(ref _lastSliceNs, Context.Clock.BootTimeNs);

        // This needs a full memory barrier. If this thread checked the queue before others see the cleared flag, an event that is queued in between would
        // wait for the next one.
        Interlocked.Exchange(ref _scheduled, 0);
        if (!_queue.IsEmpty) Schedule();
    }

    /// <summary>More of the WAL is durable. A shard that waits for nothing is not woken. Any thread.</summary>
    public void OnDurable()
    {
        // This barrier is between the WAL's new mark and the check of the flag. The shard sets the flag and then checks the mark. So one of the two sees the
        // other.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _awaitsLog)) Post(ShardEvent.Durable);
    }

    /// <summary>Whether this slice has time for more entries to apply.</summary>
    internal bool MayApply => _appliesLeft > 0;

    internal void OnApplied() => _appliesLeft--;

    internal void MarkDirty(Replica replica)
    {
        if (replica.IsDirty) return;
        replica.IsDirty = true;
        _dirty.Add(replica);
        _awake.Wake(replica);
    }

    private void Schedule()
    {
        if (Interlocked.CompareExchange(ref _scheduled, 1, 0) == 0) Context.Scheduler.PostShard(_number, this);
    }

    /// <summary>The shard has stopped. Requests are refused, and other events are dropped.</summary>
    private static void Refuse(in ShardEvent item)
    {
        if (item.Object is PendingWrite write) Refuse(write, WriteVerdict.ShuttingDown);
        else if (item.Object is ReadBarrier read) read.Completion.OnBarrier(read.Partition, BarrierVerdict.NotPrimary, default);
        else if (item.Object is ShardCallback callback) callback.Refuse?.Invoke();
        else (item.Object as PooledBytes)?.Release();
    }

    private static void Refuse(PendingWrite write, WriteVerdict verdict)
    {
        if (!write.IsGivenUp) write.Completion.Complete(write, WriteEnd.Refused(verdict));
    }

    private void Handle(in ShardEvent item)
    {
        switch (item.Kind)
        {
            case ShardEventKind.Write:
                HandleWrite((PendingWrite)item.Object!);
                break;
            case ShardEventKind.WriteJudged:
                var judged = (PendingWrite)item.Object!;
                if (Find(item.Partition) is { } owner) owner.OnWriteJudged(judged);
                else Refuse(judged, WriteVerdict.NotPrimary);
                break;
            case ShardEventKind.Read:
                var read = (ReadBarrier)item.Object!;
                _limits.ReleaseRead();
                if (Find(read.Partition) is { } reader) reader.Reads.Add(read, NowNs);
                else read.Completion.OnBarrier(read.Partition, BarrierVerdict.NotPrimary, default);
                break;
            case ShardEventKind.Raft:
                HandleRaft(item.Node, (PooledBytes)item.Object!);
                break;
            case ShardEventKind.Durable:
                Log.NotifyDurable(Log.Durable, _markDirty);
                break;
            case ShardEventKind.Tick:
                HandleTick();
                break;
            case ShardEventKind.Deadline:
                HandleDeadline();
                break;
            case ShardEventKind.ReplicaCallback:
                if (Find(item.Partition) is { } target) ((Action<Replica>)item.Object!)(target);
                break;
            case ShardEventKind.ShardCallback:
                ((ShardCallback)item.Object!).Run(this);
                break;
        }
    }

    internal void NotifyAll(Action<Replica> notify)
    {
        foreach (var replica in _replicas.Values) notify(replica);
        WakeAll();
    }

    internal BatchTimes? LogTimesOf(PartitionId id, LogIndex index) =>
        _replicas.GetValueOrDefault(id)?.Log is { } log && log.Contains(index) ? Log.Wal.FindBatch(log.AddressOf(index)) : null;

    internal void Stop(Action stopped)
    {
        _stopping = true;
        Admission.Stop();
        while (_renewals.TryTake(long.MaxValue, out var renewal)) Refuse(renewal, WriteVerdict.ShuttingDown);
        foreach (var replica in _replicas.Values) replica.Stop();
        stopped();
    }

    /// <summary>
    /// Closes a replica: refuses its waiting requests, and stops its WAL notifications. Calls <paramref name="closed"/>, which may delete the data, when the
    /// fast writes that only this replica had are durable as detached writes.
    /// </summary>
    internal void Close(PartitionId id, Action<Replica> closed)
    {
        if (!_replicas.Remove(id, out var replica)) return;
        replica.Detached.SalvageAll();
        MergeQueues.PublishLeftBehind();
        LogCommit(replica);
        Log.Submit();
        Log.Forget(replica);
        _dirty.Remove(replica);
        _awake.Forget(replica);
        replica.Stop();
        Log.WhenDurable(() => closed(replica));
    }

    private void HandleWrite(PendingWrite write)
    {
        if (!write.IsRenewal)
        {
            _limits.ReleaseWrite(write.EntryLength);
            Admission.Admit(write);
        }
        else if (_replicas.GetValueOrDefault(write.Partition)?.Leases.TakeEarlyRenewal(write) == true)
        {
            Renew(write);
        }
        else
        {
            _renewals.Add(write, NowMs);
            _timer.Add(_renewals.DueMs);
        }
    }

    private void Renew(PendingWrite write)
    {
        _limits.ReleaseWrite(write.EntryLength);
        if (Find(write.Partition) is { } replica) replica.OnWrite(write);
        else Refuse(write, WriteVerdict.NotPrimary);
    }

    private Replica? Find(PartitionId id)
    {
        if (!_replicas.TryGetValue(id, out var replica)) return null;
        MarkDirty(replica);
        return replica;
    }

    private void HandleRaft(NodeId from, PooledBytes bytes)
    {
        _limits.ReleaseRaft(bytes.Length);
        var batch = bytes.Span;
        while (RaftBatch.TryTake(ref batch, out var id, out var message))
        {
            if (Find(id) is { } replica && RaftBatch.TryDecode(message, out var decoded, out var entries))
                replica.OnRaft(from, decoded, entries, batch.IsEmpty ? bytes.OwnArray : null);
        }

        bytes.Release();
    }

    /// <summary>Under fast writes this runs a hundred times a second, so it visits only the replicas that are due.</summary>
    private void HandleDeadline()
    {
        TakeDueRenewals();
        foreach (var replica in _awake)
        {
            if (replica.DueMs <= NowMs) Tick(replica);
            else _timer.Add(replica.DueMs);
        }
    }

    private void TakeDueRenewals()
    {
        while (_renewals.TryTake(NowMs, out var renewal)) Renew(renewal);
        _timer.Reset(NowMs);
        _timer.Add(_renewals.DueMs);
    }

    private void Tick(Replica replica)
    {
        if (replica.Tick()) MarkDirty(replica);
        else _timer.Add(replica.DueMs = replica.NextDeadlineMs);
    }

    private void HandleTick()
    {
        TakeDueRenewals();
        Admission.Tick();

        // Corruption in a table raises no event, because other threads only note it in the store. So all replicas are visited once a second.
        var visitsAll = NowNs >= _nextLagNs;
        if (visitsAll) WakeAll();
        var oldest = 0L;
        foreach (var replica in _awake)
        {
            Tick(replica);
            var atRisk = replica.Writes.OldestAtRiskNs;
            if (atRisk != 0 && (oldest == 0 || atRisk < oldest)) oldest = atRisk;
        }

        MergeQueues.Tick();
        Volatile.Write(ref _oldestAtRiskNs, oldest);
        if (visitsAll) CheckLogs();
        _awake.DropIdle();
    }

    private void WakeAll()
    {
        foreach (var replica in _replicas.Values) _awake.Wake(replica);
    }

    private void CheckLogs()
    {
        _nextLagNs = NowNs + 1_000_000_000;
        var lags = new Dictionary<NodeId, ReplicationLag>();
        if (Log.NeedsProbe(NowNs) && _replicas.Values.FirstOrDefault() is { } any) LogHardState(any);
        foreach (var replica in _replicas.Values)
        {
            LogCommit(replica);
            replica.Status.Hold = LogIndex.Min(replica.Store.Durable.Index, MergeQueues.Find(replica.Id)?.Writes.LeastSeen ?? replica.Store.Durable.Index);
            foreach (var (node, lag) in replica.MeasureLag(NowNs)) lags[node] = lags.GetValueOrDefault(node).With(lag);
        }

        Volatile.Write(ref _lags, lags);
        MergeQueues.PublishLeftBehind();
    }

    /// <summary>
    /// Logs the commit index, if it has advanced. Called once a second. After a crash of all nodes, a node that starts alone can then apply what it had
    /// applied before. Without this, it would have only what had reached its tables.
    /// </summary>
    private void LogCommit(Replica replica)
    {
        if (replica.Raft.Commit != replica.LoggedCommit) LogHardState(replica);
    }

    /// <summary>Logs term, vote and commit index, if there is disk space. Logging them again is harmless.</summary>
    private void LogHardState(Replica replica)
    {
        if (!Log.HasCapacityFor(0)) return;
        MarkDirty(replica);
        Log.AddHardState(replica, replica.Raft.HardState);
    }

    private void EndSlice()
    {
        foreach (var replica in _dirty) replica.Drain();

        // The entries that were just applied have made room in the window.
        if (Admission.StartWaiting())
            foreach (var replica in _dirty) replica.Drain();
        _timer.Add(Admission.DueMs);
        Log.Submit();
        foreach (var replica in _dirty)
        {
            replica.IsDirty = false;
            _timer.Add(replica.DueMs = replica.NextDeadlineMs);
        }

        _dirty.Clear();
        _timer.Arm(NowNs);
        Outbox.Flush(Log.LastSubmitted, Log.Durable, NowMs);
        AwaitLog();
    }

    /// <summary>
    /// Publishes whether the shard needs notifications from the WAL. Records may have become durable before the flag was set, so the shard checks once more
    /// afterwards.
    /// </summary>
    private void AwaitLog()
    {
        var waits = Log.IsAwaited || Outbox.AwaitsLog;
        Volatile.Write(ref _awaitsLog, waits);
        if (!waits) return;
        Interlocked.MemoryBarrier();
        if (Log.HasNewlyDurable || (Outbox.AwaitsLog && Outbox.OldestAwaited <= Log.Durable)) Post(ShardEvent.Durable);
    }
}
