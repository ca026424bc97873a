using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Runtime;

/// <summary>
/// The node's hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014, with milliseconds and counter in one word:
/// a counter that overflows carries into the milliseconds). Every reading is greater than every earlier one and than every
/// timestamp observed, whatever the wall clock does. Any thread, no locks.
/// </summary>
/// <param name="clock">The source of the physical part. In a node this is the cluster's time.</param>
/// <param name="node">The node id, which is part of every timestamp and breaks ties.</param>
internal sealed class HybridClock(IClock clock, NodeId node)
{
    private const int LogicalBits = 16;

    private ulong _latest;

    public NodeId Node { get; } = node;

    /// <summary>The ticks of the greatest timestamp that was issued or observed so far.</summary>
    public ulong Latest => Volatile.Read(ref _latest);

    /// <summary>A timestamp greater than all before.</summary>
    public HybridTimestamp Now()
    {
        var wall = WallTicks();
        while (true)
        {
            var latest = Volatile.Read(ref _latest);
            var next = Math.Max(wall, latest + 1);
            if (Interlocked.CompareExchange(ref _latest, next, latest) == latest) return new HybridTimestamp(next, Node);
        }
    }

    /// <summary>
    /// Notes a timestamp from another node, so that later readings are greater. If it is more than <paramref name="maxSkewMs"/> milliseconds ahead of
    /// this node's wall clock, it is ignored, and the result is false.
    /// </summary>
    public bool Observe(HybridTimestamp remote, long maxSkewMs)
    {
        var wall = WallTicks();
        if (remote.Ticks >> LogicalBits > (wall >> LogicalBits) + (ulong)maxSkewMs) return false;
        while (true)
        {
            var latest = Volatile.Read(ref _latest);
            if (remote.Ticks <= latest) return true;
            if (Interlocked.CompareExchange(ref _latest, remote.Ticks, latest) == latest) return true;
        }
    }

    // If the host's clock is before 1970, readings come only from the counter.
    private ulong WallTicks() => (ulong)Math.Max(clock.WallMs, 0) << LogicalBits;
}
