using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// The applied state of a partition at one moment, for a later read of all of it. The owner opens it once, on a thread that may wait for the disk, or disposes
/// it.
/// </summary>
internal sealed class PinnedState : IDisposable
{
    private readonly PartitionId _partition;
    private View? _view;

    /// <summary>Takes over the reference to the View.</summary>
    internal PinnedState(PartitionId partition, View view, in AppliedState state, byte[] configuration)
    {
        _partition = partition;
        _view = view;
        State = state;
        Configuration = configuration;
    }

    /// <summary>The last entry that it reflects.</summary>
    public AppliedState State { get; }

    /// <summary>The Raft configuration at the same moment.</summary>
    public byte[] Configuration { get; }

    /// <summary>Opens the user and the system records.</summary>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    public PinnedRecords Open() => Open(StorageKey.SpaceCount, BlockAccess.Direct);

    /// <summary>As <see cref="Open()"/>, but everything is read from the disk itself, even if the operating system has it in memory.</summary>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    public PinnedRecords OpenFromDisk() => Open(StorageKey.SpaceCount, BlockAccess.Disk);

    /// <summary>Whether the records with a greater index are all the changes since an entry.</summary>
    /// <remarks>
    /// Below the GC horizon, a tombstone may be gone. A forced recovery skips at least 2^32 indexes, and may have lost
    /// writes without leaving a tombstone.
    /// </remarks>
    internal bool HasChangesSince(LogIndex since) =>
        _view!.GcHorizon <= since && since <= State.Index && State.Index.Value - since.Value < 1UL << 31;

    /// <summary>Opens the user records.</summary>
    /// <param name="since">
    /// Allows it to skip what has not changed after this entry. The caller must ignore all records up to that index,
    /// because they may be outdated.
    /// </param>
    /// <exception cref="Io.CorruptionException">A table is corrupt.</exception>
    internal PinnedRecords OpenUserRecords(LogIndex since = default) =>
        Open(StorageKey.UserSpace + 1, BlockAccess.Direct, since);

    /// <summary>Releases the tables of other partitions, so that those that compaction replaces can be deleted.</summary>
    internal void ReleaseOthers()
    {
        var first = StorageKey.Prefix(_partition, _view!.Generation, StorageKey.UserSpace);
        KeepOnly(_view.Tables.Within(first, StorageKey.Prefix(_partition, _view.Generation, StorageKey.SpaceCount)));
    }

    public void Dispose()
    {
        _view?.Release();
        _view = null;
    }

    /// <param name="spaces">How many spaces: from the users' on.</param>
    private PinnedRecords Open(byte spaces, BlockAccess access, LogIndex since = default)
    {
        try
        {
            ReleaseOthers();
            if (since != LogIndex.Zero) KeepOnly(_view!.Tables.Where(table => table.HasChanges(_partition, since)));
            var cursor = ReadContext.OpenExport(_view!, _partition, State.Index, spaces, access, since);
            (var records, _view) = (new PinnedRecords(_view!, cursor, State), null);
            return records;
        }
        finally
        {
            Dispose();
        }
    }

    /// <summary>Takes over the reference to the tables.</summary>
    private void KeepOnly(TableVersion tables)
    {
        var view = _view!;
        _view = new View(view.Generation, view.GcHorizon, [], view.Active, view.Frozen, tables);
        tables.Release();
        view.Release();
    }
}
