using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// The tables in which a read has met corruption. Compaction quarantines such a table until it is known what can be read of it. If all live records can be
/// read, the table is rewritten, and the corruption is gone. Otherwise the partitions that have lost records must first be replaced by Raft snapshots from
/// other nodes (<see cref="PartitionStore.Corruption"/>).
/// </summary>
/// <param name="find">Returns a partition of this node.</param>
/// <param name="wake">Wakes the threads that call <see cref="Examine"/>.</param>
internal sealed class CorruptTables(TableTree tree, IScheduler scheduler, Func<PartitionId, PartitionStore?> find, Action wake)
{
    /// <summary>A table may become readable again. So it is examined again after this time, then after twice as long, and so on.</summary>
    private const long MinQuarantineNs = 10_000_000_000;
    private const long MaxQuarantineNs = 3_600_000_000_000;

    private volatile bool _mustExamine;

    /// <summary>How many tables wait to be rewritten. Any thread.</summary>
    public int Count => tree.Current.Tables.Count(table => table.IsCorrupt);

    /// <summary>Notes that a read has met corruption. Any thread.</summary>
    /// <param name="corruption">Names the table.</param>
    /// <param name="isMerge">Whether a compaction has met it. Readers may meet known corruption again and again.</param>
    public void Note(CorruptionException corruption, bool isMerge)
    {
        lock (tree.Lock)
        {
            var table = tree.Current.Tables.FirstOrDefault(table => table.Path == corruption.Path);
            if (table is null || table.IsQuarantined || (table.IsCorrupt && !isMerge)) return;
            Suspect(table);
        }

        wake();
    }

    /// <summary>
    /// Re-examines the tables that waited until a partition was dropped or replaced. If its old records were corrupt, there may be more corruption that no read
    /// has met, so all tables with such records are rewritten. The caller holds the tree's lock, and then wakes the threads.
    /// </summary>
    /// <param name="old">The partition's previous manifest record.</param>
    /// <param name="wasCorrupt">Whether records of it were corrupt.</param>
    public void OnReplaced(PartitionRecord old, bool wasCorrupt)
    {
        foreach (var table in tree.Current.Tables)
            if ((wasCorrupt || table.IsQuarantined) && TableTree.MayHold(table, old)) Suspect(table);
    }

    /// <summary>Finds out what can be read of the tables that were noted. On a thread that may wait for the disk.</summary>
    /// <exception cref="DiskException">Descriptors or memory were lacking. The table is examined with the next call.</exception>
    public void Examine()
    {
        while (_mustExamine && Take() is (var table, var version))
        {
            try
            {
                Examine(table);
            }
            catch (DiskException)
            {
                lock (tree.Lock) Suspect(table);
                throw;
            }
            finally
            {
                version.Release();
            }
        }
    }

    private void Suspect(TableFile table)
    {
        table.IsCorrupt = table.IsQuarantined = table.MustBeExamined = true;
        _mustExamine = true;
    }

    /// <summary>The next table to examine, with a reference to a version that has it.</summary>
    private (TableFile Table, TableVersion Version)? Take()
    {
        lock (tree.Lock)
        {
            var table = tree.Current.Tables.FirstOrDefault(table => table.MustBeExamined);
            _mustExamine = table is not null;
            if (table is null) return null;
            table.MustBeExamined = false;
            tree.Current.AddReference();
            return (table, tree.Current);
        }
    }

    private void Examine(TableFile table)
    {
        var isWhole = true;
        foreach (var partition in tree.AliveIn(table))
        {
            var corruption = table.Mismatch ?? CorruptionOf(table, partition);
            isWhole &= corruption is null;
            find(partition.Id)?.NoteCorruption(partition.Generation, table.Path, corruption);
        }

        lock (tree.Lock)
        {
            if (table.MustBeExamined) return;
            table.IsQuarantined = !isWhole;
            table.QuarantineNs = isWhole ? 0 : Math.Clamp(2 * table.QuarantineNs, MinQuarantineNs, MaxQuarantineNs);
        }

        if (!isWhole) scheduler.PostAfter(table.QuarantineNs, new WorkItem(() => ExamineAgain(table)));
    }

    private static CorruptionException? CorruptionOf(TableFile table, PartitionRecord partition)
    {
        try
        {
            using var cursor = new LiveRecordCursor(table, [partition]);
            for (cursor.Seek([]); cursor.IsValid; cursor.Next()) _ = cursor.Value;
            return null;
        }
        catch (IOException cause) when (CorruptionException.Of(cause) is not null)
        {
            return CorruptionException.Of(cause);
        }
    }

    private void ExamineAgain(TableFile table)
    {
        lock (tree.Lock)
        {
            if (!table.IsQuarantined) return;
            Suspect(table);
        }

        wake();
    }
}
