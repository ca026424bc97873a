using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Replicas.Detached;

/// <summary>
/// The fast writes of a partition that this node has acknowledged, or may have, and that are not in the log that counts. It took them while it was cut off
/// (<see cref="Take"/>), or its log gave way to that of another primary or to a snapshot (<see cref="Salvage"/>). They wait here to be merged.
/// </summary>
internal sealed class DetachedWrites(Shard shard, Replica partition, RaftNode raft, AppendFlowControl flowControl)
{
    /// <summary>The list is not read for local reads more often than this.</summary>
    private const long ReadPauseNs = 1_000_000_000;

    /// <summary>Writes that were taken without a primary, and are not synced yet.</summary>
    private readonly HashSet<PendingWrite> _unsynced = [];

    /// <summary>Where the last reading of the list began. It is in vain if anything was applied since, or hidden.</summary>
    private (LogIndex Applied, int TimesHidden) _readAt;
    private long _readNotBeforeNs;
    private int _timesHidden;
    private bool _isReading;

    /// <summary>
    /// Whether local reads show all detached writes of this node. Until they do, the replica takes no new ones: the conflict rule assumes that a
    /// writer could read this node's earlier writes.
    /// </summary>
    public bool ShowsAll => partition.Store.ShowsDetached || shard.FindDetached(partition.Id) is not { Writes.IsEmpty: false };

    public bool HasUnsynced => _unsynced.Count > 0;

    /// <summary>Takes a fast write without a primary, if <see cref="ShowsAll"/>.</summary>
    /// <param name="operation">Its expiries are points in time.</param>
    /// <param name="time">Greater than all earlier ones here.</param>
    public void Take(PendingWrite operation, ulong time)
    {
        var operations = operation.Payload[EntryHeader.Size..];
        var queue = shard.DetachedOf(partition.Id);
        var seen = raft.Applied;
        var replaced = queue.PredecessorOf(time, operations, (seen, raft.Log.LastIndex, raft.Log.LastTerm));
        if (queue.Writes.IsEmpty)
        {
            partition.Store.BeginDetached();
            partition.Store.PublishDetached();
        }

        queue.Keep(time, seen, operations, replaced, takenAt: (ulong)Math.Max(0, shard.Context.Clock.WallMs) << 16);
        if (raft.Commit != partition.LoggedCommit) shard.Log.AddHardState(partition, raft.HardState);
        Interlocked.Increment(ref shard.Context.Counters.DetachedTaken);
        _unsynced.Add(operation);
        shard.Log.WhenDurable(() => OnDurable(operation, new HybridTimestamp(time, shard.Context.Self), seen));
    }

    /// <summary>Ends writes whose sync takes too long. They may have an effect.</summary>
    public void Expire(long nowNs)
    {
        if (_unsynced.Count == 0) return;
        foreach (var operation in _unsynced.Where(operation => operation.DeadlineNs <= nowNs).ToList())
        {
            _unsynced.Remove(operation);
            operation.Completion.Complete(operation, WriteEnd.Refused(WriteVerdict.Unknown));
        }
    }

    /// <summary>
    /// Copies what is not known to be committed. The caller cuts the log before anything else is written. So copy and cut are one submission, and a crash
    /// leaves each write in one of the two places.
    /// </summary>
    /// <param name="from">The first entry that goes.</param>
    public void Salvage(LogIndex from)
    {
        if (partition.Log.LastIndex < from) return;
        shard.FindDetached(partition.Id)?.Writes.LowerSeen(from.Previous);
        var isFirst = true;
        for (var index = from; partition.Log.Contains(index); index = index.Next)
        {
            if (!partition.Log.TryGet(index, out var payload) || !WriteEntry.IsFast(payload, out var header) || header.Origin != shard.Context.Self)
                continue;
            var time = header.Ticks;
            if (isFirst) shard.Log.Submit();
            isFirst = false;
            var queue = shard.DetachedOf(partition.Id);
            if (queue.Writes.Contains(time)) continue;
            queue.Keep(time, from.Previous, payload[EntryHeader.Size..]);
            Hide();
            Interlocked.Increment(ref shard.Context.Counters.Salvaged);
        }

        // A restart must not fall behind what the list relies on.
        if (!isFirst) shard.Log.AddHardState(partition, raft.HardState);
    }

    /// <summary>The whole log is about to go.</summary>
    public void SalvageAll() => Salvage(raft.Commit.Next);

    /// <summary>
    /// A snapshot will replace the log. As soon as it is installed, the fast writes that only the log had are gone. So they must be safe in another place
    /// before anything of it is asked for.
    /// </summary>
    /// <param name="mayCome">Called when that is so.</param>
    public void BeforeSnapshot(Action mayCome)
    {
        partition.Status.Staleness.Forget();
        SalvageAll();
        shard.Log.WhenDurable(mayCome);
    }

    /// <summary>
    /// Sends the detached writes to the primary when an entry of its term is applied here. Until then this log may still lose entries, and their fast writes
    /// must be sent first: earlier ones that come later count as merged.
    /// </summary>
    /// <param name="queue">The partition's.</param>
    /// <param name="primary">None if it is not known.</param>
    public void Tend(MergeQueue queue, NodeId primary)
    {
        if (queue.Release() && raft.Commit != partition.LoggedCommit) shard.Log.AddHardState(partition, raft.HardState);
        partition.Status.DetachedWrites = queue.Writes.Count;
        if (!shard.Context.LeaderOf(partition.Id).IsNone)
        {
            if (raft.Log.TermAt(raft.Applied) == raft.Term) queue.SendTo(primary);
        }
        else if (!ShowsAll) Read(queue);
    }

    /// <summary>Some detached writes have been read. All are shown when the last one is there, if nothing else has changed.</summary>
    public void Show(DetachedView view)
    {
        _isReading = false;
        if (partition.Store.ShowsDetached) return; // The list was empty meanwhile, and new writes came.
        if (_readAt != (raft.Applied, _timesHidden) || flowControl.IsInstalling || shard.FindDetached(partition.Id) is not { } queue || view.IsOutdated(queue.Writes))
        {
            Hide();
            return;
        }

        view.Fill(partition.Store, shard.Context.Self);
        if (view.IsAtEnd) partition.Store.PublishDetached();
        else ReadOn(view);
    }

    /// <summary>Without a primary, local reads show detached writes also after a restart, and after the log has given way.</summary>
    private void Read(MergeQueue queue)
    {
        if (_isReading || flowControl.IsInstalling || shard.NowNs < _readNotBeforeNs) return;
        shard.Log.Submit();
        _readNotBeforeNs = shard.NowNs + ReadPauseNs;
        _readAt = (raft.Applied, _timesHidden);
        partition.Store.BeginDetached();
        ReadOn(new DetachedView(queue.Writes));
    }

    private void ReadOn(DetachedView view) => _isReading = shard.Context.LogReads.TryPost(partition.Id, 0, () =>
    {
        view.Read(shard, partition.Store);
        shard.Post(ShardEvent.ForReplica(partition.Id, current => current.Detached.Show(view)));
    });

    /// <summary>Local reads show no detached write until the list has been read.</summary>
    private void Hide()
    {
        _timesHidden++;
        partition.Store.HideDetached();
    }

    private void OnDurable(PendingWrite operation, HybridTimestamp timestamp, LogIndex seen)
    {
        // If something was applied meanwhile, or is about to be replaced, a primary is there, and decides.
        var isAwaited = _unsynced.Remove(operation);
        if (isAwaited && partition.Store.ShowsDetached && raft.Applied == seen && !flowControl.IsInstalling)
        {
            WriteEntry.PutDetached(partition.Store, timestamp, operation.Payload[EntryHeader.Size..]);
            partition.Store.PublishDetached();
        }
        else Hide();

        if (!isAwaited) return;
        operation.Completion.Complete(operation, new WriteEnd(
            WriteVerdict.Applied, new Revision(default, timestamp), operation.Existed, default(NodeList).With(shard.Context.Self.Value), default));
    }
}
