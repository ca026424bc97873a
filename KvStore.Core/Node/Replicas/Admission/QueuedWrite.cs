using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Admission;

/// <summary>
/// A write that asks for its turn. It has an entry, or it is a computed write that has yet to take its latch. A latch
/// that waited in the queue would block the writes of other flows.
/// </summary>
/// <param name="Flow">Null if it passes all flows and the window, as the node's own writes do.</param>
internal readonly record struct QueuedWrite(
    PartitionId Partition, WriteFlow? Flow, int Bytes, long QueuedNs, long DeadlineNs)
{
    private const int OverheadBytes = 512;

    public PendingWrite? Entry { get; init; }

    public Latch? Latch { get; init; }

    /// <summary>The unit of queue and window: its bytes, and a fixed amount for its memory and CPU time.</summary>
    public long Cost => CostOf(Bytes);

    public static long CostOf(int bytes) => bytes + OverheadBytes;
}
