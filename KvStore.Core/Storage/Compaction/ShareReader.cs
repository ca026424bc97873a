using KvStore.Core.Io;

namespace KvStore.Core.Storage.Compaction;

/// <summary>Reads the <see cref="Table.TableFile.Shares"/> of each table once, between compaction steps.</summary>
internal sealed class ShareReader(TableTree tree)
{
    /// <summary>The last version that had no table left to read.</summary>
    private TableVersion? _finished;

    /// <summary>Reads one table. False if none is left.</summary>
    public bool ReadNext()
    {
        if (tree.Current == _finished) return false;
        var version = tree.PinCurrent();
        try
        {
            if (version.Tables.FirstOrDefault(table => table.TryClaimShares()) is { } next) next.ReadShares();
            else _finished = version;
        }
        catch (Exception e) when (e is CorruptionException or DiskException or FormatException)
        {
            // The table keeps its even split. Reads and scrubs report corruption, and know whose records it affects.
        }
        finally
        {
            version.Release();
        }

        return _finished != version;
    }
}
