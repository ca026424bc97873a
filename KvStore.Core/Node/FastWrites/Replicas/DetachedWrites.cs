using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// <para>
/// Creates and tracks the detached writes of one replica. A detached write is a fast write that this node has acknowledged, or may have, and that is not in
/// the partition's Raft log.
/// </para>
/// <para>
/// A write becomes detached in two ways. A node that cannot reach a leader accepts it anyway (<see cref="Take"/>). Or a former leader must drop an
/// uncommitted entry for a new leader's log or for a snapshot, and copies it first (<see cref="Salvage"/>). Either way the write is a WAL record outside the
/// Raft log, with its timestamp and the last log index that its node had seen. While there is no leader, local reads show it (<see cref="DetachedView"/>).
/// </para>
/// <para>
/// Once the replica has applied an entry of the new leader's term, <see cref="MergeQueue"/> sends the writes in timestamp order, and the leader logs each as
/// a <see cref="MergeEntry"/> (<see cref="MergeReceiver"/>). On apply, <see cref="ConflictRule"/> picks the winner, and the loser goes to the
/// <see cref="ConflictJournal"/>. The <see cref="MergeMark"/> makes a retransmission harmless, and tells this node which WAL records it may release.
/// </para>
/// </summary>
internal sealed class DetachedWrites(Shard shard, Replica replica, RaftNode raft, AppendFlowControl flowControl)
{
    /// <summary>The list is not read for local reads more often than this.</summary>
    private const long ReadPauseNs = 1_000_000_000;

    /// <summary>Writes that were taken without a leader, and are not synced yet.</summary>
    private readonly HashSet<PendingWrite> _unsynced = [];

    /// <summary>The state in which the last read of the list began. The result is discarded if anything was applied or hidden since.</summary>
    private (LogIndex Applied, int TimesHidden) _readAt;
    private long _readNotBeforeNs;
    private int _timesHidden;
    private bool _isReading;

    /// <summary>
    /// Whether local reads show all detached writes of this node. Until they do, the replica takes no new ones: the conflict rule assumes that a
    /// writer could read this node's earlier writes.
    /// </summary>
    public bool ShowsAll => replica.Store.Overlay.ShowsDetached || shard.MergeQueues.Find(replica.Id) is not { Writes.IsEmpty: false };

    public bool HasUnsynced => _unsynced.Count > 0;

    /// <summary>Takes a fast write without a leader, if <see cref="ShowsAll"/>.</summary>
    /// <param name="write">A write whose expiries are absolute.</param>
    /// <param name="time">A time greater than that of all earlier writes of this replica.</param>
    public void Take(PendingWrite write, ulong time)
    {
        var operations = write.Payload[EntryHeader.Size..];
        var queue = shard.MergeQueues.GetOrAdd(replica.Id);
        var seen = raft.Applied;
        var replaced = queue.PredecessorOf(time, operations, (seen, raft.Log.LastIndex, raft.Log.LastTerm));
        if (queue.Writes.IsEmpty)
        {
            replica.Store.Overlay.BeginDetached();
            replica.Store.Overlay.PublishDetached();
        }

        queue.Keep(time, seen, operations, replaced, takenAt: HybridTime.TicksOf(Math.Max(0, shard.Context.Clock.WallMs)));
        if (raft.Commit != replica.LoggedCommit) shard.Log.AddHardState(replica, raft.HardState);
        Interlocked.Increment(ref shard.Context.Counters.DetachedTaken);
        _unsynced.Add(write);
        shard.Log.WhenDurable(() => OnDurable(write, new HybridTimestamp(time, shard.Context.Self), seen));
    }

    /// <summary>Ends writes whose sync takes too long. They may have an effect.</summary>
    public void Expire(long nowNs)
    {
        if (_unsynced.Count == 0) return;
        foreach (var write in _unsynced.Where(write => write.DeadlineNs <= nowNs).ToList())
        {
            _unsynced.Remove(write);
            write.Completion.Complete(write, WriteEnd.Refused(WriteVerdict.Unknown));
        }
    }

    /// <summary>
    /// Copies this node's fast writes out of the entries that are about to be truncated. The caller truncates the log before it writes anything else. So copy
    /// and truncation are one WAL submission, and a crash leaves each write in one of the two places.
    /// </summary>
    /// <param name="from">The first entry that is truncated.</param>
    public void Salvage(LogIndex from)
    {
        if (replica.Log.LastIndex < from) return;
        shard.MergeQueues.Find(replica.Id)?.Writes.LowerSeen(from.Previous);
        var isFirst = true;
        for (var index = from; replica.Log.Contains(index); index = index.Next)
        {
            if (!replica.Log.TryGet(index, out var payload) || !WriteEntry.IsFast(payload, out var header) || header.Origin != shard.Context.Self)
                continue;
            var time = header.Ticks;
            if (isFirst) shard.Log.Submit();
            isFirst = false;
            var queue = shard.MergeQueues.GetOrAdd(replica.Id);
            if (queue.Writes.Contains(time)) continue;
            queue.Keep(time, from.Previous, payload[EntryHeader.Size..]);
            Hide();
            Interlocked.Increment(ref shard.Context.Counters.Salvaged);
        }

        // A restart must not fall behind the commit index that the list relies on.
        if (!isFirst) shard.Log.AddHardState(replica, raft.HardState);
    }

    /// <summary>Salvages all uncommitted entries, because the whole log is about to be dropped.</summary>
    public void SalvageAll() => Salvage(raft.Commit.Next);

    /// <summary>
    /// Prepares for a snapshot that will replace the log. Once it is installed, the fast writes that only the log had are gone. So they must be durable as
    /// detached writes before the transfer begins.
    /// </summary>
    /// <param name="ready">Called when they are durable.</param>
    public void BeforeSnapshot(Action ready)
    {
        replica.Status.Staleness.Forget();
        SalvageAll();
        shard.Log.WhenDurable(ready);
    }

    /// <summary>
    /// Sends the detached writes to the leader when an entry of its term is applied here. Until then this log may still lose entries, whose fast writes must
    /// be sent first, because a write that arrives after a later one counts as a duplicate.
    /// </summary>
    /// <param name="leader">The leader's node, or none if it is not known.</param>
    public void Advance(MergeQueue queue, NodeId leader)
    {
        if (queue.Release() && raft.Commit != replica.LoggedCommit) shard.Log.AddHardState(replica, raft.HardState);
        replica.Status.DetachedWrites = queue.Writes.Count;
        if (!shard.Context.LeaderOf(replica.Id).IsNone)
        {
            if (raft.Log.TermAt(raft.Applied) == raft.Term) queue.SendTo(leader);
        }
        else if (!ShowsAll) Read(queue);
    }

    /// <summary>Some detached writes have been read. All are shown when the last one is there, if nothing else has changed.</summary>
    public void Show(DetachedView view)
    {
        _isReading = false;
        if (replica.Store.Overlay.ShowsDetached) return; // The list was empty meanwhile, and new writes came.
        if (_readAt != (raft.Applied, _timesHidden) || flowControl.IsInstalling
            || shard.MergeQueues.Find(replica.Id) is not { } queue || view.IsOutdated(queue.Writes))
        {
            Hide();
            return;
        }

        view.Fill(replica.Store, shard.Context.Self);
        if (view.IsAtEnd) replica.Store.Overlay.PublishDetached();
        else ReadNext(view);
    }

    /// <summary>Without a leader, local reads show detached writes also after a restart, and after the log was truncated.</summary>
    private void Read(MergeQueue queue)
    {
        if (_isReading || flowControl.IsInstalling || shard.NowNs < _readNotBeforeNs) return;
        shard.Log.Submit();
        _readNotBeforeNs = shard.NowNs + ReadPauseNs;
        _readAt = (raft.Applied, _timesHidden);
        replica.Store.Overlay.BeginDetached();
        ReadNext(new DetachedView(queue.Writes));
    }

    private void ReadNext(DetachedView view) => _isReading = shard.Context.LogReads.TryPost(replica.Id, 0, () =>
    {
        view.Read(shard, replica.Store);
        shard.Post(ShardEvent.ForReplica(replica.Id, current => current.Detached.Show(view)));
    });

    /// <summary>Local reads show no detached write until the list has been read.</summary>
    private void Hide()
    {
        _timesHidden++;
        replica.Store.Overlay.HideDetached();
    }

    private void OnDurable(PendingWrite write, HybridTimestamp timestamp, LogIndex seen)
    {
        // If an entry was applied meanwhile, or a snapshot is arriving, there is a leader, and the merge decides what reads see.
        var isAwaited = _unsynced.Remove(write);
        if (isAwaited && replica.Store.Overlay.ShowsDetached && raft.Applied == seen && !flowControl.IsInstalling)
        {
            WriteEntry.PutDetached(replica.Store, timestamp, write.Payload[EntryHeader.Size..]);
            replica.Store.Overlay.PublishDetached();
        }
        else Hide();

        if (!isAwaited) return;
        write.Completion.Complete(write, new WriteEnd(
            WriteVerdict.Applied, new Revision(default, timestamp), write.Existed, default(NodeList).With(shard.Context.Self.Value), default));
    }
}
