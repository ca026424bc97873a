using KvStore.Core.Io;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Refuses large allocations before the managed heap of a small host is full. Each queue must hold the largest value,
/// so their limits alone add up to more than such a host has. Any thread.
/// </summary>
internal static class HeapLimit
{
    /// <summary>The limits of the queues suffice for smaller allocations.</summary>
    private const long LargeBytes = 512 << 10;

    /// <summary>Admitted requests need the rest of the heap for their copies, and flushes for their buffers.</summary>
    private const double ClientShare = 0.5;

    /// <summary>This is larger, or nodes whose clients had filled them could never commit each other's entries.</summary>
    private const double ReplicationShare = 0.7;

    private const long CollectEveryNs = 100_000_000;

    private static readonly Lock s_gate = new();
    private static IClock? s_clock;
    private static long s_bytes;
    private static long s_collectAtNs;

    /// <summary>The recent refusals, for the status.</summary>
    public static RefusalPeriod Refusals { get; } = new();

    /// <summary>Until this is called, everything is admitted.</summary>
    public static void Enforce(long bytes, IClock clock) => (s_bytes, s_clock) = (bytes, clock);

    public static bool AdmitsClient(long bytes) => Admits(bytes, ClientShare);

    public static bool AdmitsReplication(long bytes) => Admits(bytes, ReplicationShare);

    private static bool Admits(long bytes, double share)
    {
        if (s_clock is null || bytes < LargeBytes || Fits(bytes, share)) return true;
        lock (s_gate)
        {
            // Only a collection shows how much is garbage.
            if (s_clock.BootTimeNs >= s_collectAtNs)
            {
                GC.Collect();
                s_collectAtNs = s_clock.BootTimeNs + CollectEveryNs;
            }
        }

        if (Fits(bytes, share)) return true;
        Refusals.Note(s_clock.BootTimeNs);
        return false;
    }

    private static bool Fits(long bytes, double share) =>
        GC.GetTotalMemory(forceFullCollection: false) + bytes <= share * s_bytes;
}
