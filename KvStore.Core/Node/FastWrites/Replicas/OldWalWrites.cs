using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// The fast writes that only the WAL of a previous member may have: its node was removed from the cluster, or has rejoined with an empty store. The caller
/// reads them from there and sends them to the leaders, which merge them like other detached writes. Only one thread may use it at a time.
/// </summary>
/// <remarks>
/// Every fast write that the WAL does not show as committed counts as one of them. So some were committed after all. Merging those changes nothing, but the
/// conflict journal may name one that was overwritten since.
/// </remarks>
internal sealed class OldWalWrites
{
    /// <summary>A read error may be transient, and the WAL is deleted after the handoff. So data counts as lost only after this many failed reads.</summary>
    private const int ReadAttempts = 3;

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly string _prefix;
    private readonly WalIdentity _owner;
    private readonly Dictionary<PartitionId, DetachedList> _lists;

    private OldWalWrites(IFileSystem files, string directory, string prefix)
    {
        (_files, _directory, _prefix) = (files, directory, prefix);
        var replay = new RecoveryReplay([]);
        (_owner, Corruption) = WalInspection.Replay(files, directory, replay, prefix);
        _lists = replay.Detached.AllOf(Node);
    }

    /// <summary>The node that acknowledged the writes.</summary>
    public NodeId Node => _owner.Node;

    /// <summary>The first corruption, or null if there is none. Only the writes in corrupt places are missing.</summary>
    public WalCorruption? Corruption { get; }

    /// <summary>The number of writes that the disk has lost since the WAL was read.</summary>
    public int Lost { get; private set; }

    public IReadOnlyList<PartitionId> Partitions => [.. _lists.Keys];

    /// <summary>The number of writes that are not merged yet.</summary>
    public int Count => _lists.Values.Sum(list => list.Count);

    public long Bytes => _lists.Values.Sum(list => list.Bytes);

    /// <summary>When the oldest was acknowledged, in ticks of the hybrid clock. 0 if there is none.</summary>
    public ulong Oldest => _lists.Values.Select(list => list.FirstTime).DefaultIfEmpty().Min();

    /// <summary>Reads a WAL that no node has open, and changes nothing.</summary>
    /// <param name="prefix">The prefix of its file names, if the files were set aside.</param>
    /// <exception cref="DiskException">It cannot be read now.</exception>
    /// <exception cref="WalRefusedException">A newer release wrote it.</exception>
    public static OldWalWrites Read(IFileSystem files, string directory, string prefix = "")
    {
        for (var attempt = 1; ; attempt++)
        {
            var writes = new OldWalWrites(files, directory, prefix);
            if (writes.Corruption is not { } corruption) return writes;
            if (attempt < ReadAttempts) continue;
            writes.Salvage(corruption);
            return writes;
        }
    }

    /// <summary>
    /// Returns a <see cref="MergeMessage"/> with the oldest writes of a partition, and the time of the last one in it. Returns null if there are none.
    /// </summary>
    /// <exception cref="DiskException">They cannot be read now.</exception>
    public (byte[] Message, ulong Through)? Next(PartitionId partition)
    {
        while (_lists.TryGetValue(partition, out var list))
        {
            var batch = new MergeBatch(partition, list, Node).Read((write, operations) => TryRead(partition, list, write, operations));
            if (batch is var (message, through)) return (message.Written.ToArray(), through);
            if (list.IsEmpty) _lists.Remove(partition);
        }

        return null;
    }

    /// <summary>The cluster has merged the writes of a partition up to a time.</summary>
    public void OnMerged(PartitionId partition, ulong through)
    {
        if (!_lists.TryGetValue(partition, out var list)) return;
        list.RemoveThrough(through);
        if (list.IsEmpty) _lists.Remove(partition);
    }

    private void Salvage(WalCorruption corruption)
    {
        var runs = new List<RecoveryReplay>();
        WalInspection.Salvage(_files, _directory, _prefix, _owner, corruption, () =>
        {
            runs.Add(new RecoveryReplay([]));
            return runs[^1];
        });
        foreach (var (partition, list) in runs.SelectMany(run => run.Detached.SalvagedOf(Node)))
            if (!_lists.TryAdd(partition, list)) _lists[partition].AddAll(list);
    }

    /// <summary>Returns false, and removes the write from the list, if the disk has lost it since the WAL was read.</summary>
    private bool TryRead(PartitionId partition, DetachedList list, DetachedWrite write, ByteBuffer operations)
    {
        var isEntry = write.Entry > LogIndex.Zero;
        var record = new ByteBuffer();
        var sought = isEntry ? SoughtRecord.Entry(partition, write.Entry) : SoughtRecord.DetachedWrite(partition, write.Time);
        for (var attempt = 0; attempt < ReadAttempts; attempt++)
        {
            try
            {
                WalInspection.Read(_files, _directory, _prefix, write.Address, sought, record);
                operations.Append(isEntry ? record.Written[EntryHeader.Size..] : record.Written);
                return true;
            }
            catch (IOException failure) when (failure is CorruptionException or DiskException { IsShortage: false })
            {
                record.Clear();
            }
        }

        list.Remove(write.Time);
        Lost++;
        return false;
    }
}
