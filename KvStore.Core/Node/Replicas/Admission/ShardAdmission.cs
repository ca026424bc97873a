using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// Decides when a shard's writes reach their replicas, by the rules of <see cref="StandingQueue"/>. Only the shard
/// uses this.
/// </summary>
/// <remarks>
/// <para>
/// A write starts at once if the <see cref="LogWindow"/> has room, and no limit is reached (<see cref="LimitOf"/>).
/// Otherwise it waits in the <see cref="WriteQueue"/>. There it has no index yet, so other flows can pass it, and a
/// refusal leaves no doubt about its outcome. Renewals never come here.
/// </para>
/// <para>
/// A write is refused in three cases: its time is up, the queue's memory is full, or the queue is overloaded. The last
/// two affect the heavy flows first. The refusal names the limit that the write waited for.
/// </para>
/// </remarks>
internal sealed class ShardAdmission(Shard shard, Dictionary<PartitionId, Replica> replicas, Prng random)
{
    /// <summary>A flow with no more than this in the queue is light.</summary>
    private const long LightCost = 32 << 10;

    /// <summary>Most limits end without an event, so blocked writes are tried again at this interval.</summary>
    private const long RetryMs = 5;

    private readonly WriteQueue _queue = new();
    private readonly FlushRateLimit _rateLimit = new(shard.Context);
    private readonly long _maxCost = shard.Context.Options.QueueBytes(ShardQueueLimits.RequestBytes);
    private StandingQueue _standing;
    private long _throttledUntilNs;
    private long _retryAtMs;

    /// <summary>Whether the last tick has found a waiting write whose partition makes progress.</summary>
    private bool _waitsForLoad;

    /// <summary>When flush or compaction last blocked a write.</summary>
    private long _storageBlockedNs = long.MinValue;

    public LogWindow Window { get; } = new();

    /// <summary>When the shard must run again, in ms since boot.</summary>
    public long DueMs => _queue.IsEmpty ? long.MaxValue : _retryAtMs;

    /// <summary>Whether the queue has not drained for a target wait. That may still be a burst. Any thread.</summary>
    public bool IsCongested { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    private NodeContext Context => shard.Context;

    private long NowNs => shard.NowNs;

    private bool IsOverloaded => _standing.IsOverloaded(NowNs);

    public long TargetNs(long bytes = 0) => StandingQueue.TargetNs(Context.Load.BaseWriteNs, bytes);

    public void BeginSlice()
    {
        IsCongested = IsOverloaded || _standing.AgeNs(NowNs) > TargetNs();
        Window.Update(TargetNs(), IsCongested, Context.Load.IsProbing, NowNs);
    }

    public void Admit(PendingWrite entry)
    {
        // A computed write has had its turn before it took its latch.
        var flow = entry.Latch is { IsGranted: true } ? null : entry.Flow;
        Admit(new QueuedWrite(entry.Partition, flow, entry.EntryLength, NowNs, entry.DeadlineNs) { Entry = entry });
    }

    public void Admit(in QueuedWrite write)
    {
        var replica = replicas.GetValueOrDefault(write.Partition);
        var fits = !NeedsWindow(write, replica) || Window.FitsReserve(write.Cost) || (Window.HasRoom && !_queue.HasReady);
        if (fits && !_queue.HasEarlier(write) && LimitOf(write, replica) is null) Start(write, replica);
        else if (IsExcess(write)) Shed(write, replica);
        else _queue.Add(write);
    }

    /// <summary>Starts the writes whose turn has come. Returns true if there were any.</summary>
    public bool StartWaiting()
    {
        if (!_queue.IsEmpty && shard.NowMs >= _retryAtMs)
        {
            _retryAtMs = shard.NowMs + RetryMs;
            _queue.Unblock();
        }

        var before = _queue.Cost;
        while (_queue.HasReady)
        {
            var write = _queue.Next;
            var replica = replicas.GetValueOrDefault(write.Partition);
            if (NeedsWindow(write, replica) && !Window.HasRoom && !Window.FitsReserve(write.Cost)) break;
            if (LimitOf(write, replica) is { } limit) Block(limit);
            else Take(write, replica);
        }

        if (_queue.IsEmpty) _standing.OnDrained();
        return _queue.Cost != before;
    }

    /// <summary>Ends the writes that must not wait any longer.</summary>
    public void Tick()
    {
        _waitsForLoad = false;
        if (!_queue.IsEmpty) _queue.RemoveAll(TryEnd);
        if (!_waitsForLoad) _standing.OnDrained();
    }

    public void Stop() => _queue.RemoveAll(write =>
    {
        Refuse(write, WriteEnd.Refused(WriteVerdict.ShuttingDown));
        return true;
    });

    /// <summary>Without a quorum, waiting would not help. The replica refuses strong writes then, and logs fast ones.</summary>
    private static bool NeedsWindow(in QueuedWrite write, Replica? replica) =>
        write.Flow is not null && replica is { LeadsQuorum: true };

    private static void Refuse(in QueuedWrite write, in WriteEnd end)
    {
        if (write.Entry is { } entry) entry.Completion.Complete(entry, end);
        else write.Latch!.Refused!(end);
    }

    /// <summary>Returns the limit for which a write must wait, apart from the window. Null if there is none.</summary>
    private OverloadCause? LimitOf(in QueuedWrite write, Replica? replica)
    {
        if (replica is not { LeadsQuorum: true }) return null;
        if (replica.Checks.LimitOf(write.Bytes, hasHistory: write.Entry?.NoteBytes > 0) is { } limit) return limit;
        if (write.Flow is null) return null;
        if (NowNs < _throttledUntilNs) return OverloadCause.WriteThrottle;
        if (IsCongested && !_rateLimit.Admits(replica.Raft, write.Bytes, NowNs)) return OverloadCause.LongFlush;
        if (write.Latch is not null && replica.Latches.IsFull) return OverloadCause.KeyContention;
        var needsCommit = write.Entry is not { Fast: true } || IsOverloaded;
        return needsCommit && replica.InWindow.IsStalled ? OverloadCause.StalledPartition : null;
    }

    private bool IsHeavy(WriteFlow? flow) => flow is not null && _queue.CostOf(flow) > LightCost;

    /// <summary>Whether a new write must be refused at once.</summary>
    private bool IsExcess(in QueuedWrite write)
    {
        // The last eighth of the memory is for the flows below their share. Light flows have one more.
        var staysLight = write.Flow is null || _queue.CostOf(write.Flow) + write.Cost <= LightCost;
        if (_queue.Cost + write.Cost > (staysLight ? _maxCost / 8 * 9 : _maxCost)) return true;
        if (!IsHeavy(write.Flow)) return false;
        var costIfAllWereAlike = _queue.CostOf(write.Flow) * _queue.Flows;
        if (Math.Min(_queue.Cost, costIfAllWereAlike) > _maxCost / 8 * 7) return true;

        // The chance of a refusal grows with the flow's queue, and reaches 1 at its share of one window. With a sharp
        // limit, clients that have just been answered would take every free place, and those that back off would starve.
        return IsOverloaded && costIfAllWereAlike > (long)(random.NextUInt64() % (ulong)Window.Limit);
    }

    /// <summary>Whether a waiting write would probably not finish in time, or only prolongs an overload.</summary>
    private bool IsLate(in QueuedWrite write)
    {
        var waitNs = NowNs - write.QueuedNs;
        var leftNs = write.DeadlineNs - NowNs;
        var isDue = waitNs >= StandingQueue.MaxWaitNs(waitNs + leftNs);

        // A light flow waits longer, so a lock release outlasts the puts of its client in front of it.
        if (!IsHeavy(write.Flow)) return isDue && leftNs < 2 * TargetNs();

        // One stall of the disks makes this estimate long. So a burst keeps three fifths of its time in any case.
        var commitNs = Math.Min(2 * Window.WaitNs, 5 * TargetNs());
        if (isDue || (leftNs < commitNs && (IsOverloaded || 2 * waitNs > 3 * leftNs))) return true;
        return IsOverloaded && waitNs > 2 * TargetNs(write.Bytes);
    }

    private bool TryEnd(QueuedWrite write)
    {
        var replica = replicas.GetValueOrDefault(write.Partition);
        if (replica is not { InWindow.IsHung: true })
        {
            _waitsForLoad = true;
            _standing.OnWait(NowNs - write.QueuedNs, TargetNs(write.Bytes), NowNs);
        }

        if (replica?.Raft.Role != RaftRole.Leader) Start(write, replica);
        else if (IsLate(write)) Shed(write, replica);
        else return false;
        return true;
    }

    private void Block(OverloadCause limit)
    {
        _queue.Block();
        if (limit == OverloadCause.WriteThrottle || limit == OverloadCause.WriteStall || limit == OverloadCause.LongFlush)
            _storageBlockedNs = NowNs;
    }

    private void Take(in QueuedWrite write, Replica? replica)
    {
        var isLate = NeedsWindow(write, replica) && IsLate(write);
        _queue.Take();
        if (_storageBlockedNs >= write.QueuedNs) Interlocked.Add(ref Context.Counters.WriteStallNs, NowNs - write.QueuedNs);
        if (isLate) Shed(write, replica);
        else Start(write, replica);
    }

    private void Shed(in QueuedWrite write, Replica? replica)
    {
        _standing.OnExcess(NowNs);

        // A flood alternates between limits, and the status must not change with each of them.
        if (IsOverloaded && IsHeavy(write.Flow)) Context.Refusals.Note(NowNs);
        Refuse(write, WriteEnd.Overloaded(LimitOf(write, replica) ?? OverloadCause.LogBacklog));
    }

    private void Start(in QueuedWrite write, Replica? replica)
    {
        if (replica is null || (write.Latch is { } stale && stale.Term != replica.Raft.Term))
        {
            Refuse(write, WriteEnd.Refused(WriteVerdict.NotPrimary));
            return;
        }

        shard.MarkDirty(replica);
        if (write.Entry is not { } entry)
        {
            Window.Add(write.Latch!.WindowCost = write.Cost);
            replica.Latches.Acquire(write.Latch);
            return;
        }

        // The entries of followers also use up the storage engine's pace. Running a target wait ahead of it keeps them
        // from starving this node's own writes.
        Context.Storage().TryPaceWrite(write.Bytes, out var pauseNs);
        _throttledUntilNs = NowNs + pauseNs - StandingQueue.TargetNs(baseWriteNs: 0);
        if (IsCongested) _rateLimit.Charge(replica.Raft, write.Bytes);
        replica.OnWrite(entry);
    }
}
