using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage;

/// <summary>
/// Everything that a reader of one partition sees at one moment: immutable, with counted references. Every freeze, flush, compaction and change of
/// the overlay publishes a new View. The memory and files of an old one live until its last reader is gone.
/// </summary>
internal sealed class View
{
    private int _references = 1;

    /// <summary>Takes its own reference to each part.</summary>
    public View(
        Generation generation, LogIndex gcHorizon, PartitionMemTable[] overlays, PartitionMemTable active, PartitionMemTable[] frozen,
        TableVersion tables, PartitionMemTable? detached = null)
    {
        Generation = generation;
        GcHorizon = gcHorizon;
        Overlays = overlays;
        Active = active;
        Frozen = frozen;
        Tables = tables;
        Detached = detached;
        detached?.AddReference();
        foreach (var overlay in overlays) overlay.AddReference();
        active.AddReference();
        foreach (var table in frozen) table.AddReference();
        tables.AddReference();
    }

    public Generation Generation { get; }

    /// <summary>See <see cref="RecordInfo.IsGone"/>.</summary>
    public LogIndex GcHorizon { get; }

    /// <summary>The detached writes of this node. Null if there are none.</summary>
    public PartitionMemTable? Detached { get; }

    /// <summary>Acknowledged and perhaps uncommitted writes, newest first.</summary>
    public PartitionMemTable[] Overlays { get; }

    public PartitionMemTable Active { get; }

    /// <summary>Memtables that are being flushed, newest first.</summary>
    public PartitionMemTable[] Frozen { get; }

    /// <summary>The tables of all partitions.</summary>
    public TableVersion Tables { get; }

    /// <summary>False if the View is already gone. The caller must then load the current one again.</summary>
    public bool TryAcquire()
    {
        var seen = Volatile.Read(ref _references);
        while (seen > 0)
        {
            var before = Interlocked.CompareExchange(ref _references, seen + 1, seen);
            if (before == seen) return true;
            seen = before;
        }

        return false;
    }

    public void Release()
    {
        var left = Interlocked.Decrement(ref _references);
        Invariant.Check(left >= 0);
        if (left > 0) return;
        Detached?.Release();
        foreach (var overlay in Overlays) overlay.Release();
        Active.Release();
        foreach (var table in Frozen) table.Release();
        Tables.Release();
    }
}
