namespace KvStore.Core.Storage;

/// <summary>The user and the system records of a partition, pinned at the same entry. Only the thread that pinned them may use them.</summary>
internal sealed class PartitionView : IDisposable
{
    private readonly ReadContext _records;
    private readonly ReadContext _system;

    internal PartitionView(PartitionStore store)
    {
        _records = ReadContext.Begin(store, StorageKey.UserSpace);
        _system = _records.Beside(StorageKey.SystemSpace);
    }

    /// <summary>It ends with this object, so the caller must not dispose it.</summary>
    public ReadView Records => new(_records);

    /// <inheritdoc cref="Records"/>
    public ReadView System => new(_system);

    /// <summary>Ends the previous scan, and scans the applied records of users. It may leave out dead ones.</summary>
    public RecordIterator Scan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        _records.EndScans();
        return new RecordIterator(_records, _records.Scan(start, end, includeOverlay: false, nowMs: 0));
    }

    /// <summary>Ends the previous scan of system records, and begins another. It shows tombstones.</summary>
    internal RecordIterator ScanSystem(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        _system.EndScans();
        return System.Scan(start, end, includeOverlay: false);
    }

    public void Dispose()
    {
        System.Dispose();
        Records.Dispose();
    }
}
