using System.Runtime.InteropServices;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;

namespace KvStore.Daemon.Hosting;

/// <summary>Makes the garbage collector and malloc return the memory that the process has freed.</summary>
internal sealed partial class Allocators : IDisposable
{
    /// <summary>M_TRIM_THRESHOLD of mallopt(3).</summary>
    private const int TrimThreshold = -1;

    /// <summary>M_MMAP_THRESHOLD of mallopt(3).</summary>
    private const int MmapThreshold = -3;

    /// <summary>The runtime's default leaves too little for memtables and the block cache, which are not on its heap.</summary>
    private const double HeapShare = 0.6;

    /// <summary>Only a compaction returns all free pages of the heap. It stops all threads, so it must be short.</summary>
    private const long MaxCompactedBytes = 32 << 20;

    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    private readonly Timer _timer;
    private int _collections;

    public Allocators()
    {
        // glibc would raise both thresholds with the largest freed block. Each thread's arena would then keep twice that
        // size at its top, which malloc_trim does not release.
        _ = SetMallocOption(TrimThreshold, 128 << 10);
        _ = SetMallocOption(MmapThreshold, MemoryLimit.Divisor > 1 ? 512 << 10 : 31 << 20);

        if (MemoryLimit.Divisor > 1) ConfigureForSmallHost();
        _timer = new Timer(_ => Trim(), null, s_interval, s_interval);
    }

    public void Dispose() => _timer.Dispose();

    private static void ConfigureForSmallHost()
    {
        var hardBytes =
            Math.Min((long)(HeapShare * MemoryLimit.HardBytes), GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        AppContext.SetData("GCHeapHardLimit", (ulong)hardBytes);
        GC.RefreshMemoryLimit();
        HeapLimit.Enforce(Math.Min((long)(HeapShare * MemoryLimit.Bytes), hardBytes), new SystemClock());
    }

    /// <summary>
    /// Connections, watches and leases live long enough to reach the oldest generation. Under a light load, the runtime
    /// would not collect it for hours. A busy node collects by itself, and soon needs its freed memory again.
    /// </summary>
    private void Trim()
    {
        var collections = GC.CollectionCount(GC.MaxGeneration);
        if (collections <= _collections)
        {
            var compacts = ManagedHeap.LiveBytes <= MaxCompactedBytes;
            var mode = compacts ? GCCollectionMode.Aggressive : GCCollectionMode.Forced;
            GC.Collect(GC.MaxGeneration, mode, blocking: compacts, compacting: compacts);
            collections++;
            _ = Native.TrimMalloc(0);
        }

        _collections = collections;
    }

    [LibraryImport("libc.so.6", EntryPoint = "mallopt")]
    private static partial int SetMallocOption(int option, int value);
}
