using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Owns some of the node's partitions. An event loop runs it while its queue is not empty. Nobody else touches its partitions, so
/// they need no locks.
/// </summary>
/// <remarks>
/// One slice takes events, lets the partitions react, gives all log records to the WAL in one submission, and sends all messages in one frame per
/// peer and lane. So all partitions share the cost of a sync, a frame and a wake-up.
/// </remarks>
public sealed class Shard : IWorkItem
{
    private const int MaxEventsPerSlice = 512;

    /// <summary>After a crash, all that was not flushed is applied again. Peers and clients must be heard in between.</summary>
    private const int MaxAppliesPerSlice = 4096;

    private const int MaxQueuedRequests = 16_384;
    private const long MaxQueuedRequestBytes = 64L << 20;
    private const long MaxQueuedRaftBytes = 256L << 20;

    private readonly ConcurrentQueue<ShardEvent> _queue = new();
    private readonly Dictionary<PartitionId, Replica> _partitions = [];
    private readonly List<Replica> _dirty = [];
    private readonly ActiveReplicas _awake = new();
    private readonly Dictionary<PartitionId, MergeQueue> _detached = [];
    private readonly Action<Replica> _markDirty;
    private readonly int _number;
    private int _scheduled;
    private int _appliesLeft;
    private int _queuedRequests;
    private long _queuedRequestBytes;
    private long _queuedRaftBytes;
    private long _lastTurnNs;
    private long _oldestAtRiskNs;
    private ulong _oldestDetached;
    private ReplicaGcHold[]? _leftBehind;
    private readonly WorkItem _tick;
    private readonly ThrottledWrites _slowed = new();
    private IDisposable? _timer;
    private long _timerDueMs = long.MaxValue;
    private long _nextDeadlineMs = long.MaxValue;
    private bool _stopping;
    private bool _awaitsLog;
    private Dictionary<NodeId, ReplicationLag> _lags = [];
    private long _nextLagNs;

    internal Shard(NodeContext context, int number)
    {
        _number = number;
        Context = context;
        Outbox = new PeerOutbox(context.Transport, context.Counters);
        Log = new ShardLog(context, _dirty);
        _markDirty = MarkDirty;
        _tick = new WorkItem(() => Post(ShardEvent.Tick));
    }

    internal NodeContext Context { get; }

    internal PeerOutbox Outbox { get; }

    internal ShardLog Log { get; }

    internal RaftReady Ready { get; } = new();

    /// <summary>When the last requests for its partitions were done, here or elsewhere. Any thread.</summary>
    internal Recent<RequestTimes> Latest { get; } = new();

    internal EntryMeta[] MetaScratch { get; set; } = new EntryMeta[64];

    /// <summary>The time of this slice.</summary>
    internal long NowNs { get; private set; }

    internal long NowMs => NowNs / 1_000_000;

    /// <summary>When the shard last took events (ns since boot). If a shard does not run, its node claims no leadership for it.</summary>
    public long LastTurnNs => Volatile.Read(ref _lastTurnNs);

    /// <summary>When the oldest fast write without a majority was acknowledged (ns since boot). 0 = there is none.</summary>
    public long OldestAtRiskNs => Volatile.Read(ref _oldestAtRiskNs);

    /// <summary>The time of the oldest detached write, in ticks of the hybrid clock. 0 = there is none.</summary>
    public ulong OldestDetached => Volatile.Read(ref _oldestDetached);

    /// <summary>
    /// For partitions without a replica here, up to where their floors may rise for the detached writes that are left of them. Null until the shard has looked. Any
    /// thread.
    /// </summary>
    internal IReadOnlyList<ReplicaGcHold>? LeftBehind => Volatile.Read(ref _leftBehind);

    internal IEnumerable<Replica> Partitions => _partitions.Values;

    /// <summary>How far a peer is behind the partitions that this shard leads, as of the last tick. Any thread.</summary>
    public ReplicationLag LagOf(NodeId peer) => Volatile.Read(ref _lags).GetValueOrDefault(peer);

    /// <summary>The number of the shard that owns a partition, on a node with this many shards.</summary>
    internal static int NumberOf(PartitionId partition, int shards) => partition.Value % shards;

    internal void Add(Replica partition)
    {
        _partitions.Add(partition.Id, partition);
        _awake.Wake(partition);
        if (FindDetached(partition.Id) is { } queue) partition.StampAfter(queue.Writes.LastTime);
    }

    /// <summary>Later writes of a partition get greater times.</summary>
    internal void StampAfter(PartitionId partition, ulong ticks) => Find(partition)?.StampAfter(ticks);

    /// <summary>Goes on with the detached writes that the log had at the start. Call this before the shard runs.</summary>
    internal void Adopt(PartitionId partition, DetachedList writes)
    {
        var queue = new MergeQueue(this, partition, writes);
        queue.Count();
        _detached.Add(partition, queue);
    }

    /// <summary>The detached writes of a partition. Null if there are none, as long as no primary was lost.</summary>
    internal MergeQueue? FindDetached(PartitionId partition) => _detached.Count == 0 ? null : _detached.GetValueOrDefault(partition);

    internal MergeQueue DetachedOf(PartitionId partition)
    {
        if (!_detached.TryGetValue(partition, out var queue)) _detached.Add(partition, queue = new MergeQueue(this, partition, new DetachedList()));
        return queue;
    }

    /// <summary>Queues an event that must not be lost, such as a completion or a decision of the node itself.</summary>
    public void Post(in ShardEvent item)
    {
        _queue.Enqueue(item);
        Schedule();
    }

    /// <summary>Queues a write. False if the queue is full. The write then never has an effect.</summary>
    public bool TryPostWrite(PendingWrite operation)
    {
        if (!TryReserve(operation.EntryLength)) return false;
        Post(ShardEvent.Write(operation));
        return true;
    }

    /// <summary>Queues a read barrier. False when the queue is full.</summary>
    public bool TryPostRead(ReadBarrier barrier)
    {
        if (!TryReserve(0)) return false;
        Post(ShardEvent.Read(barrier));
        return true;
    }

    /// <summary>Queues messages of a peer. If too many wait, they are dropped and counted, as a network would do.</summary>
    public void PostRaft(NodeId from, PooledBytes messages)
    {
        if (Interlocked.Add(ref _queuedRaftBytes, messages.Length) > MaxQueuedRaftBytes)
        {
            Interlocked.Add(ref _queuedRaftBytes, -messages.Length);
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
        Volatile.Write(ref _lastTurnNs, NowNs);
        _appliesLeft = MaxAppliesPerSlice;
        for (var taken = 0; taken < MaxEventsPerSlice && _queue.TryDequeue(out var item); taken++)
        {
            if (_stopping) Refuse(item);
            else Handle(item);
        }

        if (!_stopping) EndSlice();

        // This needs a full fence. If this thread checked the queue before others see the cleared flag, an event that is queued in between would wait
        // for the next one.
        Interlocked.Exchange(ref _scheduled, 0);
        if (!_queue.IsEmpty) Schedule();
    }

    /// <summary>More of the WAL is durable. A shard that waits for nothing is not woken. Any thread.</summary>
    public void OnDurable()
    {
        // This fence is between the WAL's new mark and the check of the flag. The shard sets the flag and then checks the mark. So one of the two
        // sees the other.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _awaitsLog)) Post(ShardEvent.Durable);
    }

    /// <summary>Whether this slice has time for more entries to apply.</summary>
    internal bool MayApply => _appliesLeft > 0;

    internal void OnApplied() => _appliesLeft--;

    internal void MarkDirty(Replica partition)
    {
        if (partition.IsDirty) return;
        partition.IsDirty = true;
        _dirty.Add(partition);
        _awake.Wake(partition);
    }

    private bool TryReserve(int bytes)
    {
        var requests = Interlocked.Increment(ref _queuedRequests);
        var queuedBytes = Interlocked.Add(ref _queuedRequestBytes, bytes);
        if (requests <= MaxQueuedRequests && queuedBytes <= MaxQueuedRequestBytes) return true;
        Interlocked.Decrement(ref _queuedRequests);
        Interlocked.Add(ref _queuedRequestBytes, -bytes);
        return false;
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
                Admit((PendingWrite)item.Object!);
                break;
            case ShardEventKind.WriteJudged:
                var judged = (PendingWrite)item.Object!;
                if (Find(item.Partition) is { } owner) owner.OnWriteJudged(judged);
                else Refuse(judged, WriteVerdict.NotPrimary);
                break;
            case ShardEventKind.Read:
                var read = (ReadBarrier)item.Object!;
                Interlocked.Decrement(ref _queuedRequests);
                if (Find(read.Partition) is { } reader) reader.Reads.Add(read);
                else read.Completion.OnBarrier(read.Partition, BarrierVerdict.NotPrimary, default);
                break;
            case ShardEventKind.Raft:
                HandleRaft(item.Node, (PooledBytes)item.Object!);
                break;
            case ShardEventKind.Durable:
                Log.TellDurable(Log.Durable, _markDirty);
                break;
            case ShardEventKind.Tick:
                HandleTick();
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
        foreach (var partition in _partitions.Values) notify(partition);
        WakeAll();
    }

    /// <summary>This node's detached writes are merged up to a time. Only a node without a replica needs to be told.</summary>
    internal void OnMerged(PartitionId id, ulong through)
    {
        if (FindDetached(id) is not { } queue) return;
        queue.OnMerged(through);
        if (!_partitions.ContainsKey(id)) queue.SendTo(Context.LeaderOf(id));
    }

    internal BatchTimes? LogTimesOf(PartitionId id, LogIndex index) =>
        _partitions.GetValueOrDefault(id)?.Log is { } log && log.Contains(index) ? Log.Wal.FindBatch(log.AddressOf(index)) : null;

    internal void Stop(Action stopped)
    {
        _stopping = true;
        while (_slowed.TryTake(long.MaxValue, false, out var slowed)) Refuse(slowed, WriteVerdict.ShuttingDown);
        foreach (var partition in _partitions.Values) partition.Stop();
        stopped();
    }

    /// <summary>
    /// Refuses requests that wait at the partition, and drops notices of the log for it. Its data may go when the writes that only it had are safe.
    /// </summary>
    internal void Close(PartitionId id, Action<Replica> closed)
    {
        if (!_partitions.Remove(id, out var partition)) return;
        partition.Detached.SalvageAll();
        LookAtLeftBehind();
        partition.LogCommit();
        Log.Submit();
        Log.Forget(partition);
        _dirty.Remove(partition);
        _awake.Forget(partition);
        partition.Stop();
        Log.WhenDurable(() => closed(partition));
    }

    /// <summary>Writes wait here, so that they reach their partitions at the speed of flush and compaction.</summary>
    private void Admit(PendingWrite write)
    {
        if (!Context.Storage().TryPaceWrite(write.EntryLength, out var pauseNs))
        {
            Unreserve(write);
            Refuse(write, WriteVerdict.Overloaded);
        }
        else if (!_slowed.MustWait(pauseNs, Context.Storage().IsFull))
        {
            Take(write);
        }
        else
        {
            Interlocked.Add(ref Context.Counters.WriteStallNs, pauseNs);
            _slowed.Add(write, NowNs + pauseNs);
            _nextDeadlineMs = Math.Min(_nextDeadlineMs, _slowed.NextLookMs(NowNs));
        }
    }

    private void Take(PendingWrite write)
    {
        Unreserve(write);
        if (Find(write.Partition) is { } partition) partition.OnWrite(write);
        else Refuse(write, WriteVerdict.NotPrimary);
    }

    private void Unreserve(PendingWrite write)
    {
        Interlocked.Decrement(ref _queuedRequests);
        Interlocked.Add(ref _queuedRequestBytes, -write.EntryLength);
    }

    private Replica? Find(PartitionId id)
    {
        if (!_partitions.TryGetValue(id, out var partition)) return null;
        MarkDirty(partition);
        return partition;
    }

    private void HandleRaft(NodeId from, PooledBytes bytes)
    {
        Interlocked.Add(ref _queuedRaftBytes, -bytes.Length);
        var batch = bytes.Span;
        while (RaftBatch.TryTake(ref batch, out var id, out var message))
        {
            if (Find(id) is { } partition && RaftBatch.TryDecode(message, out var decoded, out var entries)) partition.OnRaft(from, decoded, entries, batch.IsEmpty ? bytes.OwnArray : null);
        }

        bytes.Release();
    }

    private void HandleTick()
    {
        while (_slowed.TryTake(NowNs, Context.Storage().IsFull, out var write)) Take(write);
        _nextDeadlineMs = _slowed.NextLookMs(NowNs);

        // Damage in a table is no event: other threads note it in the store.
        var looksAtAll = NowNs >= _nextLagNs;
        if (looksAtAll) WakeAll();
        var oldest = 0L;
        foreach (var partition in _awake)
        {
            if (partition.Tick()) MarkDirty(partition);
            var atRisk = partition.Writes.OldestAtRiskNs;
            if (atRisk != 0 && (oldest == 0 || atRisk < oldest)) oldest = atRisk;
            _nextDeadlineMs = Math.Min(_nextDeadlineMs, partition.NextDeadlineMs);
        }

        TendDetached();

        // The current timer may belong to a deadline that does not exist any more.
        if (_timerDueMs <= NowMs) _timerDueMs = long.MaxValue;

        Volatile.Write(ref _oldestAtRiskNs, oldest);
        if (looksAtAll) LookAtLogs();
        _awake.LetRest();
    }

    private void WakeAll()
    {
        foreach (var partition in _partitions.Values) _awake.Wake(partition);
    }

    /// <summary>
    /// Sees to it that detached writes are sent again if a message was lost. If the node no longer holds the partition, there is no replica that would send
    /// them.
    /// </summary>
    private void TendDetached()
    {
        if (_detached.Count == 0) return;
        var oldest = 0UL;
        foreach (var (id, queue) in _detached)
        {
            if (!queue.Writes.IsEmpty && (oldest == 0 || queue.Writes.FirstTakenAt < oldest)) oldest = queue.Writes.FirstTakenAt;
            queue.Pinned.WriteAgain();
            if (queue.Writes.IsDone) _detached.Remove(id);
            else if (_partitions.TryGetValue(id, out var partition)) MarkDirty(partition);
            else
            {
                queue.Release();
                queue.SendTo(Context.LeaderOf(id));
            }
        }

        Volatile.Write(ref _oldestDetached, oldest);
    }

    private void LookAtLogs()
    {
        _nextLagNs = NowNs + 1_000_000_000;
        var lags = new Dictionary<NodeId, ReplicationLag>();
        if (Log.NeedsProbe(NowNs)) _partitions.Values.FirstOrDefault()?.LogHardState();
        foreach (var partition in _partitions.Values)
        {
            partition.LogCommit();
            partition.Status.Hold = LogIndex.Min(partition.Store.Durable.Index, FindDetached(partition.Id)?.Writes.LeastSeen ?? partition.Store.Durable.Index);
            foreach (var (node, lag) in partition.MeasureLag(NowNs)) lags[node] = lags.GetValueOrDefault(node).With(lag);
        }

        Volatile.Write(ref _lags, lags);
        LookAtLeftBehind();
    }

    private void LookAtLeftBehind() => Volatile.Write(
        ref _leftBehind,
        [.. _detached.Where(each => !each.Value.Writes.IsEmpty && !_partitions.ContainsKey(each.Key)).Select(each => new ReplicaGcHold(each.Key, each.Value.Writes.LeastSeen))]);

    private void EndSlice()
    {
        foreach (var partition in _dirty) partition.Drain();
        Log.Submit();
        foreach (var partition in _dirty)
        {
            partition.IsDirty = false;
            _nextDeadlineMs = Math.Min(_nextDeadlineMs, partition.NextDeadlineMs);
        }

        _dirty.Clear();
        ArmTimer();
        Outbox.Flush(Log.LastSubmitted, Log.Durable, NowMs);
        AwaitLog();
    }

    /// <summary>
    /// Says whether the shard wants to hear what is durable. Records may have become durable before the flag was set, without a notice. So the shard
    /// checks once more afterwards.
    /// </summary>
    private void AwaitLog()
    {
        var waits = Log.IsAwaited || Outbox.AwaitsLog;
        Volatile.Write(ref _awaitsLog, waits);
        if (!waits) return;
        Interlocked.MemoryBarrier();
        if (Log.HasNews || (Outbox.AwaitsLog && Outbox.OldestAwaited <= Log.Durable)) Post(ShardEvent.Durable);
    }

    /// <summary>Elections need exact milliseconds, not ticks. So there is one timer, for the nearest deadline of all partitions.</summary>
    private void ArmTimer()
    {
        if (_nextDeadlineMs >= _timerDueMs) return;
        _timer?.Dispose();
        _timerDueMs = _nextDeadlineMs;
        _timer = Context.Scheduler.PostAfter(Math.Max(1_000_000, (_timerDueMs * 1_000_000) - NowNs), _tick);
    }
}
