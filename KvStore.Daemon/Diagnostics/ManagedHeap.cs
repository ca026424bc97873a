namespace KvStore.Daemon.Diagnostics;

internal static class ManagedHeap
{
    /// <summary>The size of the objects that survived the last garbage collection.</summary>
    public static long LiveBytes
    {
        get
        {
            var last = GC.GetGCMemoryInfo();
            return last.HeapSizeBytes - last.FragmentedBytes;
        }
    }
}
