using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Rewrites detached writes that wait long for a leader at the end of the WAL (<see cref="RewritePace"/>). It reads them from the WAL, a few MiB at a time.
/// </summary>
internal sealed class PinnedDetached(Shard shard, PartitionId id, DetachedList writes)
{
    /// <summary>An old live record keeps later, dead ones in the list. Beyond this many, it is rewritten early.</summary>
    private const int MaxRecords = 100_000;

    /// <summary>The bytes that are rewritten in one step. A larger write takes a step of its own.</summary>
    private readonly int _stepBytes = Math.Min(4 << 20, shard.Context.Options.WalSegmentBytes / 4);

    private readonly RewritePace _pace = new(shard);

    /// <summary>Records up to this one are old.</summary>
    private Lsn _old;
    private bool _isReading;

    /// <summary>Takes one step if it is time for it. Callers repeat this.</summary>
    public void WriteAgain()
    {
        if (_isReading || (!_pace.IsDue && writes.Records < MaxRecords + (2 * writes.Count)) || !shard.Log.HasCapacityFor(_stepBytes)) return;
        var old = writes.Until(_old, _stepBytes);
        if (old.Count == 0)
        {
            _old = shard.Log.LastSubmitted;
            _pace.Pause(shard.Context.Counters.DetachedBytes);
            return;
        }

        _isReading = shard.Context.LogReads.TryPost(id, 0, () =>
        {
            var read = new List<(DetachedWrite Write, ByteBuffer Operations)>();
            foreach (var write in old)
            {
                var operations = new ByteBuffer();
                if (write.TryRead(shard, id, operations)) read.Add((write, operations));
            }

            shard.Post(ShardEvent.ForShard(owner => owner.MergeQueues.Find(id)?.Pinned.OnRead(read)));
        });
    }

    /// <summary>Old writes have been read. Some may be merged by now.</summary>
    public void OnRead(List<(DetachedWrite Write, ByteBuffer Operations)> read)
    {
        _isReading = false;
        foreach (var (write, operations) in read)
        {
            if (!write.IsLive) continue;
            var again = new DetachedWrite(write.Time, write.Seen, write.Bytes);
            writes.Add(again);
            shard.Log.AddDetached(id, again, 0, operations.Written);
            _pace.Count(write.Bytes);
        }
    }
}
