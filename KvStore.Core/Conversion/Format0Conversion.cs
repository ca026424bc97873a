using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.SnapshotFiles;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Wire;
using Version = KvStore.Core.Primitives.Version;

namespace KvStore.Core.Conversion;

/// <summary>The readable replicas of a partition may lack committed records.</summary>
internal sealed class IncompleteDataException(string message) : Exception(message);

/// <summary>Writes the records of a cluster of format 0 as the parts of a snapshot.</summary>
/// <remarks>
/// The commit index on disk lags behind what was acknowledged, so it cannot say what is committed. Each partition holds an election instead. A log
/// that is at least as up to date as those of a majority has every committed entry (Raft, section 5.4.1). The most up-to-date log is applied to its
/// end, as if its replica had become the primary. So the snapshot also has the fast writes that only the last primary had.
/// </remarks>
/// <param name="append">Takes a part for <see cref="SnapshotWriter.Append"/>.</param>
/// <param name="allowPartial">Continues with what is left of a partition that may lack committed records.</param>
/// <param name="warn">Gets a sentence for everything that is corrupt or left out.</param>
internal sealed class Format0Conversion(Format0Cluster cluster, Action<FrameBuffer> append, bool allowPartial, Action<string> warn)
{
    private const int Majority = 2;
    private const int PartBytes = 1 << 20;
    private const long CacheBytes = 16 << 20;

    private readonly HashSet<string> _corruptFiles = [];
    private int _fastWritesLeftOut;

    /// <summary>The partitions that may lack committed records. Always 0 unless that is allowed.</summary>
    public int IncompletePartitions { get; private set; }

    /// <summary>Writes all partitions, and returns their descriptions for <see cref="SnapshotEnd"/>.</summary>
    /// <exception cref="IncompleteDataException">A partition may lack committed records, and that is not allowed.</exception>
    /// <exception cref="IOException">A part cannot be written.</exception>
    public IReadOnlyList<SnapshotPartition> Run()
    {
        var partitions = new List<SnapshotPartition>();
        for (ushort partition = 0; partition < cluster.Partitions; partition++) partitions.Add(Convert(new PartitionId(partition)));
        if (_fastWritesLeftOut > 0)
            warn($"fast writes that no majority had, and that are not in the log of the last primary, are left out: {_fastWritesLeftOut}");
        return partitions;
    }

    private SnapshotPartition Convert(PartitionId partition)
    {
        var nodes = cluster.NodesOf(partition).OrderByDescending(node => node.LogOf(partition).Last).ToList();
        ushort attempt = 0;
        foreach (var candidate in nodes)
        {
            var log = candidate.LogOf(partition);
            var isComplete = nodes.Count(voter => voter.LogCorruption is null && voter.LogOf(partition).Last.CompareTo(log.Last) <= 0) >= Majority
                && nodes.TrueForAll(node => AppliedBy(node) <= log.Last.Index);
            if (!isComplete && !allowPartial) break;

            // Applied entries are committed, so the tables of any replica will do if the log continues them.
            foreach (var tables in nodes.Where(node => log.Continues(node.Manifest.Partitions[partition].Applied)).OrderByDescending(AppliedBy))
            {
                if (TryWrite(partition, ++attempt, tables, candidate) is not { } written) continue;
                if (!isComplete) IncompletePartitions++;
                _fastWritesLeftOut += nodes.Sum(node => node.LogOf(partition).FastWritesMissingFrom(log, AppliedBy(node)));
                return written;
            }
        }

        if (!allowPartial)
        {
            var names = string.Join(", ", cluster.Topology.Replicas[partition.Value].Select(member => member.Name));
            throw new IncompleteDataException($"partition {partition} may lack committed records: it needs intact directories of two of the nodes {names}");
        }

        IncompletePartitions++;
        warn($"partition {partition} is left out: none of its replicas can be read");
        return new SnapshotPartition(++attempt, 0, 0, 0, default);

        LogIndex AppliedBy(Format0Node node) => node.Manifest.Partitions[partition].Applied.Index;
    }

    /// <summary>Null if a file is corrupt. Readers of the snapshot skip the parts of such an attempt.</summary>
    private SnapshotPartition? TryWrite(PartitionId partition, ushort attempt, Format0Node tables, Format0Node leader)
    {
        // The cache knows tables by their numbers, and those repeat from node to node.
        using var cache = new BlockCache(CacheBytes, poison: false);
        using var state = new Format0State(cluster.Files, tables, partition, cache);
        try
        {
            foreach (var (index, entry) in leader.LogOf(partition).After(state.Applied.Index))
                state.Apply(new Version(entry.Term, index), EntryOf(leader, entry));
            return Write(partition, attempt, state);
        }
        catch (IOException failure) when (CorruptionException.Of(failure) is { } corruption)
        {
            if (_corruptFiles.Add(corruption.Path)) warn(corruption.Message);
            return null;
        }
    }

    private SnapshotPartition Write(PartitionId partition, ushort attempt, Format0State state)
    {
        using var records = new FrameBuffer();
        using var part = new FrameBuffer();
        var (parts, tally) = (0u, default(SnapshotTally));
        state.Visit(record =>
        {
            if (records.Length + record.Value.Length > PartBytes) Flush();
            var writer = new WireWriter(records);
            record.Write(ref writer);
            writer.Complete();
        });
        Flush();
        return new SnapshotPartition(attempt, parts, state.Applied.Term.Value, state.Applied.Index.Value, tally);

        void Flush()
        {
            if (records.Length == 0) return;
            tally += SnapshotTally.Of(records.Written);
            SnapshotPart.Pack(part, partition.Value, attempt, parts++, records.Written);
            append(part);
            records.Clear();
        }
    }

    private static Format0Entry EntryOf(Format0Node node, in Format0LogEntry entry)
    {
        try
        {
            return Format0Entry.Decode(node.Wal.EntryData(entry.Address, entry.PayloadBytes).Span);
        }
        catch (WireException malformed)
        {
            throw new CorruptionException(node.Wal.PathOf(entry.Address), entry.Address.Offset, malformed.Message);
        }
    }
}
