using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The newest topology, as a system record in one partition. A topology change is therefore a strong write, on the condition that the record is unchanged.
/// There is no record before the first change, because every node has the topology of `cluster init`.
/// </summary>
internal static class TopologyRecord
{
    /// <summary>The partition that holds the record.</summary>
    public static readonly PartitionId Partition = new(0);

    public static ReadOnlySpan<byte> Key => "t"u8;

    /// <summary>Returns the topology and the revision of its record, or null if there is no record. May block on the disk.</summary>
    /// <exception cref="Io.CorruptionException">The record is corrupt on this node.</exception>
    /// <exception cref="TopologyException">A newer release wrote it.</exception>
    public static (Topology Topology, Revision Revision)? Read(PartitionStore store)
    {
        using var records = store.PinSystem();
        return records.TryGet(Key, includeOverlay: false, out var info, out var value) ? (Topology.Decode(value), info.Revision) : null;
    }
}
