using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Turns closed replicas into orphans (<see cref="OrphanedReplica"/>), and owns their <see cref="LogTail"/> files.
/// It runs on the thread of <see cref="ISnapshots"/>, except where a member says otherwise.
/// </summary>
/// <remarks>
/// The applied entries are flushed, and the others go into the file. Only then does the manifest mark the orphan, which
/// releases its log. After an earlier crash, the replica opens as before, and learns of its removal again.
/// </remarks>
/// <param name="directory">The directory of the store.</param>
internal sealed class OrphanStore(StorageEngine storage, IFileSystem files, string directory, INodeLog log)
{
    /// <summary>The replicas that are not yet orphans. The tail is null until the shard has closed them.</summary>
    private readonly ConcurrentDictionary<PartitionId, (LogEnd End, LogTail? Tail)> _pending = [];

    /// <summary>The last entry of each file.</summary>
    private readonly ConcurrentDictionary<PartitionId, LogEnd> _files = [];

    /// <summary>Whether <see cref="Advance"/> has something to do. Any thread.</summary>
    public bool HasWork => !_pending.IsEmpty || (!_files.IsEmpty && _files.Any(IsObsolete));

    /// <summary>Finds the files of earlier starts.</summary>
    public void Load()
    {
        foreach (var partition in LogTail.PartitionsIn(files, directory))
        {
            var tail = LogTail.Read(files, directory, partition);
            if (tail is null) log.Warn($"partition {partition.Value}: the last entries of its stale replica are corrupt");

            // An older release ignores the file, and may have dropped the store that it continues.
            var continues = tail is not null && tail.After.Index <= storage.Find(partition)?.Durable.Index;
            _files[partition] = continues ? tail!.End : default;
        }
    }

    /// <summary>Whether a replica is about to become an orphan. Any thread.</summary>
    public bool IsPending(PartitionId partition) => _pending.ContainsKey(partition);

    /// <summary>Whether any entry of a partition is kept outside an open replica. Any thread.</summary>
    public bool HasData(PartitionId partition) => storage.Find(partition) is { } store && EndOf(store)?.Index > LogIndex.Zero;

    /// <summary>Returns the newest entry that is kept outside an open replica, or null. Any thread.</summary>
    public LogEnd? EndOf(PartitionStore store)
    {
        LogEnd? end = _pending.TryGetValue(store.Id, out var pending) ? pending.End
            : OrphanedReplica.Is(store) ? LogEnd.Of(store.Durable)
            : null;
        return _files.TryGetValue(store.Id, out var file) && file.IsAfter(end ?? default) ? file : end;
    }

    /// <summary>A replica is about to be closed. Any thread.</summary>
    public void OnClosing(LocalReplica held) => _pending[held.Id] = (LogEnd.Of(held), null);

    public void OnClosed(PartitionId partition, LogTail tail) => _pending[partition] = (tail.End, tail);

    /// <summary>Gives up a closed replica that is not yet an orphan. Returns false if there is none.</summary>
    public bool TryCancel(PartitionId partition) =>
        _pending.GetValueOrDefault(partition).Tail is not null && _pending.TryRemove(partition, out _);

    /// <summary>Completes the orphans that are flushed, and deletes the files that are no longer needed.</summary>
    /// <param name="releaseLog">Called for each new orphan.</param>
    public void Advance(Action<PartitionId> releaseLog)
    {
        try
        {
            foreach (var (partition, _) in _files.Where(IsObsolete).OrderBy(file => file.Key))
            {
                var path = LogTail.PathOf(directory, partition);
                if (files.FileExists(path)) files.Delete(path);
                _files.TryRemove(partition, out _);
            }

            foreach (var partition in _pending.Keys.Order())
                if (TryComplete(storage.Find(partition)!)) releaseLog(partition);
            if (!_pending.IsEmpty && !storage.LacksSpace) storage.RequestFlush();
        }
        catch (DiskException e) when ((e.IsDiskFull || e.IsShortage) && !storage.HasFailed)
        {
            // The WAL keeps the entries until a later call succeeds.
        }
        catch (DiskException e)
        {
            storage.Fail(e);
        }
    }

    private bool TryComplete(PartitionStore store)
    {
        if (_pending[store.Id].Tail is not { } tail || store.Durable != store.Applied) return false;

        // Keep the existing file if it is newer. A learner may be removed before it has caught up with that file.
        if (tail.Entries.Count > 0 && tail.End.IsAfter(_files.GetValueOrDefault(store.Id)))
        {
            SmallFile.Replace(files, LogTail.PathOf(directory, store.Id), tail.Encode());
            _files[store.Id] = tail.End;
        }

        storage.Restart(store, store.Durable, OrphanedReplica.Group.Encode(), replica: default);
        _pending.TryRemove(store.Id, out _);
        log.Info($"partition {store.Id.Value}: keeps its stale replica until a current one replaces it");
        return true;
    }

    private bool IsObsolete(KeyValuePair<PartitionId, LogEnd> file) =>
        storage.Find(file.Key) is not { } store || !file.Value.IsAfter(LogEnd.Of(store.Applied));
}
