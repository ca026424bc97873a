using System.Buffers.Binary;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Brings the detached writes of one partition from this node to its leader, which merges them into the log. The queue belongs to the partition's shard,
/// whether there is a replica here or not.
/// </summary>
/// <remarks>
/// A message is always the front of the list (<see cref="MergeBatch"/>), and the next one follows when all of it is merged. The mark that a merge leaves
/// covers everything before it. Merges cannot be refused as client writes are, so the size of the messages limits them.
/// That limit grows while a message is merged within the target wait, and shrinks while it takes longer.
/// </remarks>
internal sealed class MergeQueue(Shard shard, PartitionId id, DetachedList writes)
{
    /// <summary>If no merge has been applied for this long, the message or the leader may be lost.</summary>
    private const long TimeoutNs = 1_000_000_000;

    /// <summary>The size of the first message, and the least that an overloaded cluster merges at a time.</summary>
    private const int MinMessageBytes = 32 << 10;

    /// <summary>The newest write of each key since <see cref="_since"/>.</summary>
    private readonly Dictionary<string, ulong> _newest = [];

    private (LogIndex Applied, LogIndex Last, Term LastTerm) _since;

    /// <summary>The time of the last write of any message so far. The leader may have logged all writes up to it.</summary>
    private ulong _sentThrough;

    /// <summary>The last message: its last write, its limit, and when it was sent.</summary>
    private (ulong Through, int MaxBytes, long SentNs) _message;

    private (int Writes, long Bytes) _counted;

    public DetachedList Writes => writes;

    public PinnedDetached Pinned { get; } = new(shard, id, writes);

    private NodeContext Context => shard.Context;

    /// <summary>Adds a write, and hands it to the WAL. It is safe when the WAL is durable up to there.</summary>
    /// <param name="time">See <see cref="MergeHead.Time"/>.</param>
    /// <param name="seen">See <see cref="MergeHead.Seen"/>.</param>
    /// <param name="operations">As in a log entry: a count, then the operations.</param>
    /// <param name="replaced">The time of the write that it replaces, or 0.</param>
    /// <param name="takenAt">See <see cref="DetachedWrite.TakenAt"/>.</param>
    public void Keep(ulong time, LogIndex seen, ReadOnlySpan<byte> operations, ulong replaced = 0, ulong takenAt = 0)
    {
        var write = new DetachedWrite(time, seen, operations.Length) { TakenAt = takenAt };
        writes.Remove(replaced);
        writes.Add(write);
        shard.Log.AddDetached(id, write, replaced, operations);
        Count();
    }

    /// <summary>
    /// Returns the time of the write that a new one may replace, or 0. That is the last write of the same key, if nothing was logged or applied in between.
    /// So a long outage leaves one write per key. If an entry came in between, the earlier write may conflict with it, and must reach the conflict journal.
    /// </summary>
    /// <param name="operations">The operations of the new write. A batch replaces no write.</param>
    /// <param name="log">How far the log here is applied, and where it ends.</param>
    public ulong PredecessorOf(ulong time, ReadOnlySpan<byte> operations, (LogIndex Applied, LogIndex Last, Term LastTerm) log)
    {
        if (log != _since) _newest.Clear();
        _since = log;
        string? only = null;
        foreach (var operation in EntryOperations.InCounted(operations))
        {
            var key = Encoding.Latin1.GetString(operation.Key);
            if (BinaryPrimitives.ReadUInt16LittleEndian(operations) == 1) only = key;
            else _newest.Remove(key);
        }

        if (only is null) return 0;
        _newest.Remove(only, out var before);
        _newest.Add(only, time);
        return writes.Contains(before) && before > _sentThrough ? before : 0;
    }

    /// <summary>The cluster has merged all writes of this node up to a time.</summary>
    public void OnMerged(ulong through)
    {
        writes.RemoveThrough(through);
        Count();
    }

    /// <summary>Releases the WAL records of merged writes. Returns true if there were any.</summary>
    public bool Release()
    {
        if (writes.TakeRelease() is not { Value: > 0 } through) return false;
        shard.Log.AddRelease(id, through);
        return true;
    }

    /// <summary>Sends the front of the list, unless an earlier message is still in flight.</summary>
    /// <param name="leader">The leader's node, or none.</param>
    public void SendTo(NodeId leader)
    {
        var waitNs = shard.NowNs - _message.SentNs;
        if (leader.IsNone || writes.IsEmpty || (writes.FirstTime <= _message.Through && waitNs < TimeoutNs)) return;
        var growth = Math.Min(2, (double)StandingQueue.TargetNs(Context.Load.BaseWriteNs) / Math.Max(1, waitNs));
        var maxBytes = Math.Clamp((int)(_message.MaxBytes * growth), MinMessageBytes, MergeBatch.MaxBytes);
        var batch = new MergeBatch(id, writes, Context.Self, shard.Log.Durable, maxBytes);
        if (batch.IsEmpty) return;
        _message = (batch.LastTime, maxBytes, shard.NowNs);
        _sentThrough = Math.Max(_sentThrough, batch.LastTime);
        Context.LogReads.TryPost(id, 0, () =>
        {
            if (batch.Read((write, operations) => write.TryRead(shard, id, operations)) is var (message, _)) Send(leader, batch.FirstTime, message);
        });
    }

    /// <summary>The disk has lost a write. If it stayed, those behind it would never be merged, and it would pin the WAL forever.</summary>
    public void OnLost(DetachedWrite write, CorruptionException corruption)
    {
        if (!write.IsLive) return;
        Context.Log.Warn($"partition {id.Value}: a fast write that only this node had is lost, because it cannot be read from the WAL: {corruption.Message}");
        writes.Remove(write.Time);
        Count();
    }

    /// <summary>Updates the node's counters.</summary>
    public void Count()
    {
        Context.Counters.AddDetached(writes.Count - _counted.Writes, writes.Bytes - _counted.Bytes);
        _counted = (writes.Count, writes.Bytes);
    }

    private void Send(NodeId leader, ulong first, ByteBuffer message)
    {
        if (leader == Context.Self) shard.Post(ShardEvent.Merge(id, leader, message.Written.ToArray()));
        else Context.Fragments.TrySend(leader, PeerFrame.Merge, RaftBatch.NumberOf(id, new LogIndex(first)), message);
    }
}
