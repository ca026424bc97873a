using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Detached;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node;

/// <summary>The store and the log of a node, as a start found them.</summary>
/// <param name="Storage">The store.</param>
/// <param name="Log">The log.</param>
/// <param name="Report">What recovery found in the log.</param>
/// <param name="Replicas">Those in the store, with what the log says of them.</param>
/// <param name="Strangers">Partitions that are in the log, but have no replica in the store.</param>
/// <param name="Detached">The writes in the log that may be nowhere else.</param>
internal sealed record NodeData(
    StorageEngine Storage, WriteAheadLog Log, WalRecoveryReport Report,
    IReadOnlyDictionary<PartitionId, ReplicaRecovery> Replicas, IReadOnlyCollection<PartitionId> Strangers, DetachedRecovery Detached)
{
    /// <summary>
    /// The free space below which writes are refused. The log continues without the writes of clients, so some of its files must still fit.
    /// </summary>
    private const long MinReservedBytes = 256L << 20;
    private const long ReservedSegments = 4;

    /// <exception cref="DurableStateLostException">The log is damaged, or the store is an older copy than the log.</exception>
    public static NodeData Open<TListener>(
        NodeSeams seams, NodeOptions options, WalIdentity owner, Topology topology, string directory, TListener listener)
        where TListener : IStorageListener, IWalListener
    {
        var storage = OpenStorage(seams, options, directory, listener);
        if (topology.Version == Topology.FirstVersion && storage.Partitions.Count == 0) InitialReplicas.Create(storage, topology, owner.Node);
        var replicas = storage.Partitions.Where(store => !OrphanedReplica.Is(store)).ToDictionary(store => store.Id, store => new ReplicaRecovery(store.Durable));
        var replay = new RecoveryReplay(replicas);
        var (log, report) = WriteAheadLog.Open(
            seams.FileSystem, Path.Combine(directory, DataDirectoryInspection.LogName),
            new WalOptions { SegmentBytes = options.WalSegmentBytes, RetentionBytes = options.WalRetentionBytes },
            owner, seams.Random.Fork(), seams.Clock, seams.Scheduler, listener, replay);
        var corruption = log is null ? $"its log is damaged: {report.Corruption}" : BlockedReasonIn(replicas, directory);
        if (corruption is null) return new NodeData(storage, log!, report, replicas, replay.Strangers, replay.Detached);
        log?.Dispose();
        storage.Dispose();
        throw new DurableStateLostException(corruption) { IsCorruption = log is null };
    }

    private static string? BlockedReasonIn(Dictionary<PartitionId, ReplicaRecovery> replicas, string directory) =>
        replicas.FirstOrDefault(replica => replica.Value.IsStoreOlder) is { Value: not null } older
            ? $"{Path.Combine(directory, DataDirectoryInspection.StoreName)} is older than the log, and partition {older.Key.Value} lacks entries that the log no longer has. An old copy of it was put back, or its disk lost what was synced"
            : null;

    private static StorageEngine OpenStorage(NodeSeams seams, NodeOptions options, string directory, IStorageListener listener) => StorageEngine.Open(
        seams.FileSystem, Path.Combine(directory, DataDirectoryInspection.StoreName),
        options.Storage with
        {
            MemTableBytes = options.MemTableBytes,
            BlockCacheBytes = options.BlockCacheBytes,
            ReservedSpaceBytes = Math.Max(MinReservedBytes, ReservedSegments * options.WalSegmentBytes),
        },
        seams.Scheduler, seams.Clock, listener);
}
