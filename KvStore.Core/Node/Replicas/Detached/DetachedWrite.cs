using KvStore.Core.Io;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Detached;

/// <summary>A fast write that this node has acknowledged, and that is not in the log that counts. Its operations stand in the WAL.</summary>
/// <param name="time">Names it, with the node.</param>
/// <param name="seen">See <see cref="KvStore.Core.Node.StateMachine.MergeHead.Seen"/>.</param>
/// <param name="bytes">The size of its operations.</param>
internal sealed class DetachedWrite(ulong time, LogIndex seen, int bytes)
{
    /// <summary>Only this disk has the write, and some errors pass. So it counts as lost only when every attempt to read it has failed for so long.</summary>
    private const long TimeoutNs = 10_000_000_000;

    /// <summary>The first of the failures since it was last read. 0 = there is none. The thread that reads owns this.</summary>
    private long _failingSinceNs;

    public ulong Time => time;

    /// <summary>
    /// What the node's clock read when it took the write, in ticks. 0 if that is not known. A node that started alone does not trust its clock, and
    /// continues the time of the partition's log. So <see cref="Time"/> may be much earlier.
    /// </summary>
    public ulong TakenAt { get; init; }

    /// <summary>Falls when the log gives way: nobody may count as known what is not there any more.</summary>
    public LogIndex Seen { get; set; } = seen;

    public int Bytes => bytes;

    public WalAddress Address { get; private set; }

    /// <summary>Of its record in the WAL. 0 until that was submitted.</summary>
    public Lsn Lsn { get; private set; }

    /// <summary>The entry of the log in which its operations stand. 0: they stand in a record of their own.</summary>
    public LogIndex Entry { get; init; }

    /// <summary>False once it is merged, or another one has taken its place.</summary>
    public bool IsLive { get; set; } = true;

    public void PlaceAt(WalAddress address, Lsn lsn) => (Address, Lsn) = (address, lsn);

    /// <summary>Reads its operations. Waits for the disk. False if it was merged or written again a moment ago, or if the disk does not give it now.</summary>
    /// <param name="shard">Hears of it if the write is lost.</param>
    /// <param name="partition">The write's. All its reads happen on one thread.</param>
    /// <param name="operations">Gets them.</param>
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
            if (nowNs - _failingSinceNs >= TimeoutNs) shard.Post(ShardEvent.ForShard(owner => owner.FindDetached(partition)?.OnLost(this, corruption)));
            return false;
        }
    }
}
