using KvStore.Core.Io;
using KvStore.Core.Node.Replicas.Log;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Replicas.Detached;

/// <summary>
/// The fast writes that only a former log may have: its node was removed from the cluster, or has begun anew. Somebody reads them there and hands them to the
/// primaries, which merge them like other detached writes. One thread at a time.
/// </summary>
/// <remarks>
/// What the log does not say to be decided counts as one of them. So some have been there all the time. They change nothing, but the journal of conflicts may
/// name one that was overwritten since.
/// </remarks>
public sealed class OldWalWrites
{
    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly string _prefix;
    private readonly Dictionary<PartitionId, DetachedList> _lists;

    private OldWalWrites(IFileSystem files, string directory, string prefix)
    {
        (_files, _directory, _prefix) = (files, directory, prefix);
        var replay = new RecoveryReplay([]);
        var (owner, corruption) = WalInspection.Replay(files, directory, replay, prefix);
        (Node, Corruption) = (owner.Node, corruption);
        _lists = replay.Detached.AllOf(owner.Node);
    }

    /// <summary>Acknowledged them.</summary>
    public NodeId Node { get; }

    /// <summary>The log was read up to here. Null: to its end.</summary>
    public WalCorruption? Corruption { get; }

    public IReadOnlyList<PartitionId> Partitions => [.. _lists.Keys];

    /// <summary>How many are not merged yet.</summary>
    public int Count => _lists.Values.Sum(list => list.Count);

    public long Bytes => _lists.Values.Sum(list => list.Bytes);

    /// <summary>When the oldest was acknowledged, in ticks of the hybrid clock. 0 if there is none.</summary>
    public ulong Oldest => _lists.Values.Select(list => list.FirstTime).DefaultIfEmpty().Min();

    /// <summary>Reads a log that nobody has open. Changes nothing.</summary>
    /// <param name="prefix">In front of the names of its files, if they were set aside.</param>
    /// <exception cref="DiskException">It cannot be read now.</exception>
    /// <exception cref="WalRefusedException">A newer release wrote it.</exception>
    public static OldWalWrites Read(IFileSystem files, string directory, string prefix = "") => new(files, directory, prefix);

    /// <summary>The first writes of a partition, in the order of their times, as the primary wants them, and the time of the last one. Null if there are none.</summary>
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

    /// <summary>False if the disk has lost the write since the log was read. Then it is in the list no more.</summary>
    private bool TryRead(PartitionId partition, DetachedList list, DetachedWrite write, ByteBuffer operations)
    {
        var isEntry = write.Entry > LogIndex.Zero;
        var record = new ByteBuffer();
        try
        {
            WalInspection.Read(_files, _directory, _prefix, write.Address, isEntry ? SoughtRecord.Entry(partition, write.Entry) : SoughtRecord.DetachedWrite(partition, write.Time), record);
        }
        catch (IOException lost) when (lost is CorruptionException or DiskException { IsShortage: false })
        {
            list.Remove(write.Time);
            return false;
        }

        operations.Append(isEntry ? record.Written[EntryHeader.Size..] : record.Written);
        return true;
    }
}
