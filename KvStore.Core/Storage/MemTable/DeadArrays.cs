namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// Counts large arrays that have become garbage. The garbage collector runs when new memory is allocated, and the more it found alive, the later: it would keep
/// hundreds of megabytes of old values. So a collection is forced as soon as enough is known to be dead. Any thread.
/// </summary>
internal static class DeadArrays
{
    private const long CollectAtBytes = 64L << 20;

    private static long s_bytes;

    public static void Add(long bytes)
    {
        if (Interlocked.Add(ref s_bytes, bytes) < CollectAtBytes) return;
        Interlocked.Exchange(ref s_bytes, 0);
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
    }
}
