namespace KvStore.Core.Storage.MemTable;

/// <summary>Bytes of memory that the memtables of all partitions have taken. Any thread.</summary>
internal sealed class MemTableBudget(long flushAtBytes, Action onFull)
{
    private long _activeBytes;
    private long _frozenBytes;
    private long _unstoredBytes;

    public long FlushAtBytes => flushAtBytes;

    /// <summary>Both in active memtables and in those that are being flushed or wait for it.</summary>
    public long Bytes => Volatile.Read(ref _activeBytes) + Volatile.Read(ref _frozenBytes);

    public void OnGrown(long bytes)
    {
        if (Interlocked.Add(ref _activeBytes, bytes) >= flushAtBytes) onFull();
    }

    /// <summary>An entry was applied that takes no memory. A start reads all entries since the last flush, so these must not pile up either.</summary>
    public void OnUnstored(long bytes)
    {
        if (Interlocked.Add(ref _unstoredBytes, bytes) < flushAtBytes) return;
        Interlocked.Exchange(ref _unstoredBytes, 0);
        onFull();
    }

    public void OnFrozen(long bytes)
    {
        Interlocked.Add(ref _activeBytes, -bytes);
        Interlocked.Add(ref _frozenBytes, bytes);
    }

    /// <summary>Frozen memtables are in tables now.</summary>
    public void OnFlushed(long bytes) => Interlocked.Add(ref _frozenBytes, -bytes);

    /// <summary>A partition's memtables were dropped.</summary>
    public void OnDropped(long activeBytes, long frozenBytes)
    {
        Interlocked.Add(ref _activeBytes, -activeBytes);
        Interlocked.Add(ref _frozenBytes, -frozenBytes);
    }
}
