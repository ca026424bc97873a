using KvStore.Core.Primitives;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// The applied state of a partition at one moment, for a later read of all of it. The owner opens it once, on a thread that may wait for the disk, or disposes
/// it.
/// </summary>
public sealed class PinnedState : IDisposable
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

    /// <param name="spaces">How many spaces: from the users' on.</param>
    internal PinnedRecords Open(byte spaces, BlockAccess access)
    {
        var view = WithoutOthers(_view!);
        _view = null;
        try
        {
            return new PinnedRecords(view, ReadContext.OpenExport(view, _partition, State.Index, spaces, access), State);
        }
        catch
        {
            view.Release();
            throw;
        }
    }

    public void Dispose()
    {
        _view?.Release();
        _view = null;
    }

    /// <summary>
    /// The same View without the tables of other partitions, to be pinned for long. Otherwise those that a merge replaces would stay on the disk. Takes over
    /// the reference.
    /// </summary>
    private View WithoutOthers(View view)
    {
        var first = StorageKey.Prefix(_partition, view.Generation, StorageKey.UserSpace);
        var tables = view.Tables.Within(first, StorageKey.Prefix(_partition, view.Generation, StorageKey.SpaceCount));
        var own = new View(view.Generation, view.GcHorizon, [], view.Active, view.Frozen, tables);
        tables.Release();
        view.Release();
        return own;
    }
}
