using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node;

/// <summary>A node's store and WAL after recovery.</summary>
/// <param name="Report">What recovery found in the WAL.</param>
/// <param name="History">The segments that recovery has skipped. Null if there are none.</param>
/// <param name="Replicas">The replicas in the store, each with its state from the WAL.</param>
/// <param name="Abandoned">The partitions that have entries in the WAL but no replica in the store.</param>
/// <param name="Detached">The writes in the WAL that may exist on no other node.</param>
internal sealed record NodeData(
    StorageEngine Storage, WriteAheadLog Log, WalRecoveryReport Report, RetainedWal? History,
    IReadOnlyDictionary<PartitionId, ReplicaRecovery> Replicas, IReadOnlyCollection<PartitionId> Abandoned, DetachedRecovery Detached,
    OrphanStore Orphans)
{
    /// <summary>Client writes are refused below this much free disk space. The WAL still grows without them, so several segments must fit.</summary>
    private const long ReservedSegments = 4;

    /// <exception cref="DurableStateLostException">The WAL is corrupt, or the store is an older copy than the WAL.</exception>
    public static NodeData Open<TListener>(
        NodeSeams seams, NodeOptions options, WalIdentity owner, Topology topology, string directory, TListener listener)
        where TListener : IStorageListener, IWalListener
    {
        var storage = OpenStorage(seams, options, directory, listener);
        if (topology.Version == Topology.FirstVersion && storage.Partitions.Count == 0) InitialReplicas.Create(storage, topology, owner.Node);
        var orphans = new OrphanStore(
            storage, seams.FileSystem, Path.Combine(directory, DataDirectoryInspection.StoreName), seams.Log);
        orphans.Load();
        var replicas = storage.Partitions.Where(store => !OrphanedReplica.Is(store))
            .ToDictionary(store => store.Id, store => new ReplicaRecovery(store.Durable));
        var replay = new RecoveryReplay(replicas);
        var recovery = WriteAheadLog.Open(
            seams.FileSystem, Path.Combine(directory, DataDirectoryInspection.LogName),
            new WalOptions { SegmentBytes = options.WalSegmentBytes, RetentionBytes = options.WalRetentionBytes },
            owner, seams.Random.Fork(), seams.Clock, seams.Scheduler, listener, replay,
            partition => replicas.ContainsKey(partition) ? storage.Find(partition)!.Durable.Index : LogIndex.Zero);
        var (log, report) = recovery;
        var problem = log is null ? $"its WAL is corrupt: {report.Corruption}" : DescribeStaleStore(replicas, directory);
        if (problem is null) return new NodeData(storage, log!, report, recovery.History, replicas, replay.Abandoned, replay.Detached, orphans);
        log?.Dispose();
        storage.Dispose();
        throw new DurableStateLostException(problem) { IsCorruption = log is null };
    }

    private static string? DescribeStaleStore(Dictionary<PartitionId, ReplicaRecovery> replicas, string directory) =>
        replicas.FirstOrDefault(replica => replica.Value.IsStoreOlder) is { Value: not null } older
            ? $"{Path.Combine(directory, DataDirectoryInspection.StoreName)} is older than the log, and partition {older.Key.Value} lacks "
                + "entries that the log no longer has. The store was restored from an old copy, or the disk lost synced writes"
            : null;

    private static StorageEngine OpenStorage(NodeSeams seams, NodeOptions options, string directory, IStorageListener listener) => StorageEngine.Open(
        seams.FileSystem, Path.Combine(directory, DataDirectoryInspection.StoreName),
        options.Storage with
        {
            MemTableBytes = options.MemTableBytes,
            BlockCacheBytes = options.BlockCacheBytes,
            ReservedSpaceBytes = Math.Max(options.Storage.ReservedSpaceBytes, ReservedSegments * options.WalSegmentBytes),
        },
        seams.Scheduler, seams.Clock, listener);
}
