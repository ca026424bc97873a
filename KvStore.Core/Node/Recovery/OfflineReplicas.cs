using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Recovery;

/// <summary>The replicas in the data directory of a stopped node. The WAL is only read, as far as it is readable.</summary>
internal sealed class OfflineReplicas : IStorageListener, IDisposable
{
    private const ulong EntriesPerTerm = 1UL << 20;

    private readonly StorageEngine _storage;
    private readonly Dictionary<PartitionId, StoredLog> _replicas;

    /// <summary>Opens the store. If there is none, an empty one is created.</summary>
    /// <exception cref="CorruptionException">The store is corrupt.</exception>
    public OfflineReplicas(IFileSystem files, string directory, NodeOptions options, IScheduler scheduler, IClock clock)
    {
        _storage = StorageEngine.Open(
            files, Path.Combine(directory, DataDirectoryInspection.StoreName),
            options.Storage with { MemTableBytes = options.MemTableBytes, BlockCacheBytes = options.BlockCacheBytes }, scheduler, clock, this);
        try
        {
            _replicas = LogsOf(files, directory, _storage.Partitions.ToDictionary(store => store.Id, store => store.Durable));
        }
        catch
        {
            // Otherwise its threads would continue to change the store, beside those of the next one that opens it.
            _storage.Dispose();
            throw;
        }
    }

    /// <summary>Whether the directory has a store.</summary>
    public static bool Exist(IFileSystem files, string directory) =>
        files.FileExists(Path.Combine(directory, DataDirectoryInspection.StoreName, CurrentFile.Name));

    /// <summary>Reports what survives of each partition. Reads the manifest and the WAL, and changes nothing.</summary>
    /// <exception cref="CorruptionException">The store is corrupt.</exception>
    /// <exception cref="DiskException">The directory cannot be read.</exception>
    public static IReadOnlyList<SurvivingReplica> LookAt(IFileSystem files, string directory)
    {
        if (!Exist(files, directory)) return [];
        var applied = StorageInspection.AppliedStates(files, Path.Combine(directory, DataDirectoryInspection.StoreName));
        var logs = LogsOf(files, directory, applied);
        foreach (var log in logs.Values) log.Recovery.Log.Dispose();
        return [.. logs.Select(log => SurvivingReplica.Of(log.Key, log.Value.End))];
    }

    /// <summary>
    /// Makes a node the only voter of the partitions that continue from it. Its replicas of the other given partitions become orphans. All that the logs hold
    /// counts as committed. The change is durable when the call returns, and a repeated call continues where the last one was interrupted.
    /// </summary>
    /// <exception cref="CorruptionException">A record that an entry needs is corrupt.</exception>
    /// <exception cref="NewerReleaseException">An entry is of a later release.</exception>
    public void Recover(IReadOnlyCollection<RecoveredReplica> partitions, ClusterMember self)
    {
        var kept = partitions
            .Where(partition => partition.Node == self.Id && (_storage.Find(partition.Partition)?.Durable.Index ?? LogIndex.Zero) < partition.From).ToList();
        var orphans = partitions.Where(partition => partition.Node != self.Id && !HasRejoined(partition))
            .Select(partition => _storage.Find(partition.Partition))
            .OfType<PartitionStore>().Where(store => !OrphanedReplica.Is(store)).ToList();
        foreach (var partition in kept)
        {
            if (_storage.Find(partition.Partition) is { } store) ApplyAll(store);
            else _storage.CreatePartition(partition.Partition, OrphanedReplica.Group.Encode());
        }

        foreach (var store in orphans) ApplyReadable(store);
        _storage.FlushAll();
        foreach (var store in orphans) _storage.Restart(store, store.Durable, OrphanedReplica.Group.Encode(), replica: default);
        foreach (var (id, _, from, _) in kept)
        {
            var store = _storage.Find(id)!;
            var replica = ReplicaId.AddedAt(from);
            var group = new RaftConfiguration([new Member(self.Id, self.Incarnation, replica)], [], [], from);
            _storage.Restart(store, store.Durable with { Index = from, Term = Later(store.Durable.Term, from) }, group.Encode(), replica);
        }
    }

    /// <summary>Drops all other partitions: their groups have a majority without these replicas.</summary>
    public void DropAllBut(IReadOnlyCollection<RecoveredReplica> partitions)
    {
        var stay = partitions.Select(partition => partition.Partition).ToHashSet();
        foreach (var store in _storage.Partitions)
            if (!stay.Contains(store.Id)) _storage.DropPartition(store.Id);
    }

    public void Dispose()
    {
        _storage.Dispose();
        foreach (var replica in _replicas.Values) replica.Recovery.Log.Dispose();
    }

    void IStorageListener.OnFlushed(PartitionId p, AppliedState durable)
    {
    }

    /// <summary>Nothing is done here, because the call that needs the disk throws.</summary>
    void IStorageListener.OnFailed(Exception cause)
    {
    }

    void IStorageListener.OnCorruption(CorruptionException e, PartitionId? p)
    {
    }

    void IStorageListener.OnSpaceMissing(long missingBytes)
    {
    }

    /// <summary>Returns each partition's log from the WAL, or its <see cref="LogTail"/> if that is more up to date.</summary>
    private static Dictionary<PartitionId, StoredLog> LogsOf(
        IFileSystem files, string directory, IReadOnlyDictionary<PartitionId, AppliedState> applied)
    {
        var recoveries = applied.ToDictionary(each => each.Key, each => new ReplicaRecovery(each.Value));
        WalInspection.Replay(files, Path.Combine(directory, DataDirectoryInspection.LogName), new RecoveryReplay(recoveries));
        var logs = recoveries.ToDictionary(each => each.Key, each => new StoredLog(each.Value));
        var store = Path.Combine(directory, DataDirectoryInspection.StoreName);
        foreach (var partition in LogTail.PartitionsIn(files, store).Where(applied.ContainsKey))
        {
            if (LogTail.Read(files, store, partition) is not { } tail) continue;
            var other = new StoredLog(tail.Replay(applied[partition]));
            if (other.End.IsAfter(logs[partition].End)) (logs[partition], other) = (other, logs[partition]);
            other.Recovery.Log.Dispose();
        }

        return logs;
    }

    /// <summary>
    /// Returns a term beyond all lost terms, because a node that has seen one of those accepts no leader of an earlier term. With each forced recovery, the
    /// index grows by 2^40 or more, and so the term by 2^20, which exceeds the number of elections in between.
    /// </summary>
    /// <param name="from">See <see cref="RecoveredReplica.From"/>.</param>
    private static Term Later(Term term, LogIndex from) => new(Math.Max(term.Value, from.Value / EntriesPerTerm));

    /// <summary>
    /// Whether the recovered group has added a replica on this node before the node got its own order. The group counts
    /// on that replica, and the node would never open it a second time.
    /// </summary>
    private bool HasRejoined(RecoveredReplica partition) => partition.From > LogIndex.Zero
        && _storage.NewestReplicaOf(partition.Partition).CompareTo(ReplicaId.AddedAt(partition.From)) > 0;

    /// <summary>An orphaned replica that lacks its last entries is better than none, and no reason to stop the recovery.</summary>
    private void ApplyReadable(PartitionStore store)
    {
        try
        {
            ApplyAll(store);
        }
        catch (Exception e) when (e is CorruptionException or NewerReleaseException)
        {
            // The store stays as it was before this entry.
        }
    }

    private void ApplyAll(PartitionStore store)
    {
        if (!_replicas.TryGetValue(store.Id, out var replica)) return;
        var log = replica.Log;
        for (var index = store.Applied.Index.Next; index <= log.LastIndex; index = index.Next)
        {
            if (_storage.IsFull) _storage.FlushAll();
            Invariant.Check(replica.Recovery.Log.TryGet(index, out var payload));
            if (EntryCheck.UnknownOf(payload) is { } unknown)
                throw new NewerReleaseException($"this release does not know {unknown}: install the newer release that the other nodes ran");
            if (PartitionStateMachine.TryApply(store, log.TermAt(index), index, payload, isAwaited: false, records: null, around: null, out _)) continue;
            var records = EntryKinds.Of(payload).RecordsFor(store, index, payload, isAwaited: false);
            records.Read(store);
            if (records.Corruption is { } corruption) throw corruption;
            records.IsRead = true;
            PartitionStateMachine.TryApply(store, log.TermAt(index), index, payload, isAwaited: false, records, around: null, out _);
        }
    }

    private sealed record StoredLog(ReplicaRecovery Recovery)
    {
        public RaftLog Log { get; } = Recovery.Entries();

        public LogEnd End => new(Log.LastTerm, Log.LastIndex, Recovery.LastTicks);
    }
}
