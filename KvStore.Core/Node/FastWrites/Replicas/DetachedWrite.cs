using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>A fast write that this node has acknowledged, and that is not in the partition's Raft log. Its operations are in the WAL.</summary>
/// <param name="time">Identifies the write, together with the node.</param>
/// <param name="seen">See <see cref="KvStore.Core.Node.FastWrites.StateMachine.MergeHead.Seen"/>.</param>
/// <param name="bytes">The size of its operations.</param>
internal sealed class DetachedWrite(ulong time, LogIndex seen, int bytes)
{
    /// <summary>
    /// Only this disk has the write, and some errors are transient. So it counts as lost only when every attempt to read it has failed for so long.
    /// </summary>
    private const long TimeoutNs = 10_000_000_000;

    /// <summary>The time of the first failed read since the last successful one, or 0. The reading thread owns this field.</summary>
    private long _failingSinceNs;

    public ulong Time => time;

    /// <summary>
    /// What the node's clock read when it took the write, in ticks. 0 if that is not known. A node that started alone does not trust its clock, and
    /// continues the time of the partition's log. So <see cref="Time"/> may be much earlier.
    /// </summary>
    public ulong TakenAt { get; init; }

    /// <summary>This falls when the log is truncated, because the write must not count as having seen entries that are gone.</summary>
    public LogIndex Seen { get; set; } = seen;

    public int Bytes => bytes;

    public WalAddress Address { get; private set; }

    /// <summary>The LSN of its record in the WAL, or 0 until that is submitted.</summary>
    public Lsn Lsn { get; private set; }

    /// <summary>The log entry that holds its operations, or 0 if they are in a WAL record of their own.</summary>
    public LogIndex Entry { get; init; }

    /// <summary>This is false once the write is merged or replaced.</summary>
    public bool IsLive { get; set; } = true;

    public void PlaceAt(WalAddress address, Lsn lsn) => (Address, Lsn) = (address, lsn);

    /// <summary>Reads the operations, and blocks on the disk. Returns false if the write has just been merged or rewritten, or if the read fails.</summary>
    /// <param name="shard">Is notified if the write is lost.</param>
    /// <param name="partition">The partition of the write. All its reads happen on one thread.</param>
    public bool TryRead(Shard shard, PartitionId partition, ByteBuffer operations)
    {
        try
        {
            var isThere = shard.Log.Wal.ReadDetachedWrite(Address, partition, time, operations) >= 0;
            _failingSinceNs = 0;
            return isThere;
        }
        catch (IOException cause) when (cause is CorruptionException or DiskException)
        {
            if (CorruptionException.Of(cause) is not { } corruption) return false;
            var nowNs = shard.Context.NowNs;
            if (_failingSinceNs == 0) _failingSinceNs = nowNs;
            if (nowNs - _failingSinceNs >= TimeoutNs) shard.Post(ShardEvent.ForShard(owner => owner.MergeQueues.Find(partition)?.OnLost(this, corruption)));
            return false;
        }
    }
}
