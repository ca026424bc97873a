using KvStore.Core.Health;
using KvStore.Core.Primitives;

namespace KvStore.Core.Ring;

/// <summary>Checks whether the nodes have the disk space for a placement. These are pure functions.</summary>
internal static class SpaceCheck
{
    /// <summary>A new share needs this many times its size: for compaction, and for the data to grow.</summary>
    private const int SpaceFactor = 2;

    /// <summary>Returns the nodes whose disks are too small, each with a sentence without the full stop.</summary>
    /// <param name="isReturn">The nodes had such shares before, so it is enough that these fit.</param>
    public static IEnumerable<(NodeId Node, string Reason)> Shortages(
        Topology before, Placement wanted, ClusterView view, bool isReturn = false)
    {
        foreach (var (node, received) in BytesReceived(before, wanted, view))
        {
            if (received == 0 || !view.SpareBytes.TryGetValue(node, out var spare)) continue;
            var isAbsent = before.Find(node) is { Absence.IsAbsent: true };
            var room = spare + (isAbsent ? StaleBytes(before, node, view) : 0);
            var needed = isReturn || isAbsent ? received : received * SpaceFactor;
            if (needed <= room) continue;
            var margin = needed == received ? "" : $", but should have {Bytes(needed)}";
            yield return (node, $"{before.NameOf(node)} would receive {Bytes(received)}, "
                + $"and has only {Bytes(room)} of disk space to spare{margin}");
        }
    }

    public static IEnumerable<KeyValuePair<NodeId, long>> BytesReceived(
        Topology before, Placement wanted, ClusterView view) => wanted.Moved(view.Held(before))
        .AggregateBy(move => move.Node, 0L, (sum, move) => sum + view.BytesOf(move.Partition));

    /// <summary>The space that an absent member frees while it replaces its stale replicas, one by one.</summary>
    private static long StaleBytes(Topology topology, NodeId node, ClusterView view)
    {
        var held = view.Held(topology);
        var current = topology.Partitions.Where(partition => held.NodesOf(partition).Contains(node)).Sum(view.BytesOf);
        return Math.Max(0, view.DataBytes.GetValueOrDefault(node) - current);
    }

    private static string Bytes(long bytes) => Spoken.Bytes((ulong)Math.Max(0, bytes));
}
