using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Finds data that is dead because a partition was dropped or replaced by a snapshot. An edit alone removes a table without live data. For other
/// tables, this notes how much is dead, for the picker, and how many records are below the GC horizons of their partitions. It reads only the properties of
/// tables.
/// </summary>
internal sealed class DeadData(TableTree tree, Action<VersionEdit> commit, Action<CorruptionException> onCorrupt)
{
    /// <summary>Examines the tables that may have data of newly dead generations.</summary>
    /// <exception cref="DiskException">
    /// The edit could not be made durable. Or a table could not be opened because something was short. Then the tables are examined again.
    /// </exception>
    public void Scan()
    {
        TableVersion version;
        IReadOnlySet<PartitionId> partitions;
        lock (tree.Lock)
        {
            partitions = tree.TakeNewlyDead();
            if (partitions.Count == 0) return;
            version = tree.Current;
            version.AddReference();
        }

        try
        {
            var edit = new VersionEdit();
            foreach (var table in version.Tables.Where(table => MayHold(table, partitions))) Look(table, edit);
            if (edit.Removed.Count > 0) Remove(edit);
        }
        catch (DiskException e) when (e.IsShortage)
        {
            lock (tree.Lock)
                foreach (var partition in partitions) tree.NoteDead(partition);
            throw;
        }
        finally
        {
            version.Release();
        }
    }

    private static bool MayHold(TableFile table, IReadOnlySet<PartitionId> partitions)
    {
        var first = StorageKey.PartitionOf(table.Info.Smallest);
        var last = StorageKey.PartitionOf(table.Info.Largest);
        return partitions.Any(id => id.CompareTo(first) >= 0 && id.CompareTo(last) <= 0);
    }

    private void Look(TableFile table, VersionEdit edit)
    {
        if (tree.AliveIn(table).Count == 0)
        {
            edit.Removed.Add(table.Info.FileNumber);
            return;
        }

        if (table.IsCorrupt) return; // it is rewritten anyway
        try
        {
            long all = 0;
            long dead = 0;
            long gone = 0;
            foreach (var section in table.Reader.ReadProperties().Sections)
            {
                all += section.Bytes;
                if (tree.FindPartition(section.Partition) is not { } living || living.Generation != section.Generation) dead += section.Bytes;
                else gone += section.CountGone(living.GcHorizon, living.Applied.TimeMs);
            }

            table.DeadShare = all == 0 ? 0 : (double)dead / all;
            table.GoneShare = (double)gone / table.Info.Records;
            if (dead == all) edit.Removed.Add(table.Info.FileNumber);
        }
        catch (CorruptionException e)
        {
            onCorrupt(e);
        }
    }

    /// <summary>Dead generations stay dead, so the result is still true. But a merge may have taken the table meanwhile.</summary>
    private void Remove(VersionEdit edit)
    {
        lock (tree.Lock)
        {
            var free = tree.Current.Tables.Where(table => !table.IsBusy).Select(table => table.Info.FileNumber).ToHashSet();
            edit.Removed.RemoveAll(number => !free.Contains(number));
            if (edit.Removed.Count > 0) commit(edit);
        }
    }
}
