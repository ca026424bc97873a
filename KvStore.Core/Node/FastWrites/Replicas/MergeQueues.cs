using KvStore.Core.Node.Replicas;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// The detached writes of one shard, by partition. Usually there are none, unless a leader was lost. They outlive the partition's replica on this node.
/// </summary>
/// <param name="replicas">The shard's replicas.</param>
internal sealed class MergeQueues(Shard shard, IReadOnlyDictionary<PartitionId, Replica> replicas)
{
    private readonly Dictionary<PartitionId, MergeQueue> _detached = [];

    /// <summary>The time of the oldest detached write, in ticks of the hybrid clock. 0 = there is none. Any thread.</summary>
    public ulong OldestTicks { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>
    /// The holds on the GC horizon for detached writes of partitions that have no replica on this node. It is null until the first tick. Any thread.
    /// </summary>
    public IReadOnlyList<ReplicaGcHold>? LeftBehind { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Takes over the detached writes that were recovered from the WAL. Call this before the shard runs.</summary>
    public void Adopt(PartitionId partition, DetachedList writes)
    {
        var queue = new MergeQueue(shard, partition, writes);
        queue.Count();
        _detached.Add(partition, queue);
    }

    public MergeQueue? Find(PartitionId partition) => _detached.Count == 0 ? null : _detached.GetValueOrDefault(partition);

    public MergeQueue GetOrAdd(PartitionId partition)
    {
        if (!_detached.TryGetValue(partition, out var queue)) _detached.Add(partition, queue = new MergeQueue(shard, partition, new DetachedList()));
        return queue;
    }

    /// <summary>This node's detached writes are merged up to a time. Only a node without a replica needs to be told.</summary>
    public void OnMerged(PartitionId id, ulong through)
    {
        if (Find(id) is not { } queue) return;
        queue.OnMerged(through);
        if (!replicas.ContainsKey(id)) queue.SendTo(shard.Context.LeaderOf(id));
    }

    /// <summary>Resends detached writes whose message may be lost. Their replica sends them, if the node still has one.</summary>
    public void Tick()
    {
        if (_detached.Count == 0) return;
        var oldest = 0UL;
        foreach (var (id, queue) in _detached)
        {
            if (!queue.Writes.IsEmpty && (oldest == 0 || queue.Writes.FirstTakenAt < oldest)) oldest = queue.Writes.FirstTakenAt;
            queue.Pinned.WriteAgain();
            if (queue.Writes.IsDone) _detached.Remove(id);
            else if (replicas.TryGetValue(id, out var replica)) shard.MarkDirty(replica);
            else
            {
                queue.Release();
                queue.SendTo(shard.Context.LeaderOf(id));
            }
        }

        OldestTicks = oldest;
    }

    public void PublishLeftBehind() => LeftBehind =
    [
        .. _detached.Where(each => !each.Value.Writes.IsEmpty && !replicas.ContainsKey(each.Key))
            .Select(each => new ReplicaGcHold(each.Key, each.Value.Writes.LeastSeen)),
    ];
}
