using KvStore.Core.Io;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node;

/// <summary>
/// Passes the events of the storage engine and the WAL to the node's parts. Some events occur while the node is still opening, before those parts exist.
/// </summary>
internal sealed class StorageEvents(NodeContext context, ReplicaMap replicaMap, Action<Exception> fatal) : IStorageListener, IWalListener
{
    private volatile bool _isOpen;

    public WriteAheadLog? Wal { private get; set; }

    public ReplicaLifecycle? Replicas { private get; set; }

    /// <summary>Lets the WAL ask the shards to release the segments that they pin.</summary>
    public void OnOpened() => _isOpen = true;

    public void OnFlushed(PartitionId p, AppliedState durable) => Wal?.SetApplied(p, durable.Index);

    public void OnFailed(Exception cause) => fatal(cause);

    void IWalListener.OnFailed(Exception cause)
    {
        if (_isOpen) context.Storage().FlushGate.OnWalFailed(cause);
        fatal(cause);
    }

    public void OnCorruption(CorruptionException e, PartitionId? p)
    {
        context.Log.Warn(e.Message);
        replicaMap.Repairs.NoteCorruptFile(e.Path, context.NowNs);
    }

    public void OnSpaceMissing(long missingBytes) => Wal?.SetMissingSpace(missingBytes);

    public void OnDurable(Lsn through)
    {
        foreach (var shard in replicaMap.Shards) shard.OnDurable();
        Replicas?.OnDurable(through);
        if (_isOpen) context.Storage().FlushGate.OnDurable(through);
    }

    public void OnSegmentRecycled(IReadOnlyDictionary<PartitionId, LogIndex> through)
    {
        foreach (var (id, index) in through)
            replicaMap.ShardOf(id).Post(ShardEvent.LogRecycled(id, index));
    }

    /// <summary>
    /// A flush only helps if the entries can be applied. If a majority is missing or the replica has halted, a flush would repeat again and again
    /// without effect.
    /// </summary>
    public void OnSpaceWanted(IReadOnlyDictionary<PartitionId, LogIndex> lastEntries)
    {
        if (!_isOpen) return;
        var isFlushWanted = false;
        foreach (var (id, last) in lastEntries)
        {
            if (replicaMap.Find(id) is not { Store: var store }) continue;
            if (store.Applied.Index >= last) isFlushWanted = true;
            else replicaMap.ShardOf(id).Post(ShardEvent.LogPinned(id));
        }

        if (isFlushWanted) context.Storage().RequestFlush();
    }

    public void OnSync(long durationNs, int records, int bytes)
    {
        context.SyncTimes.Add(durationNs, context.NowNs);
        context.SlowSyncs.Add(durationNs, bytes, context.NowNs);
        context.Observer.OnSync(durationNs, records, bytes);
        if (_isOpen) context.Storage().NoteLogged(bytes);
    }
}
