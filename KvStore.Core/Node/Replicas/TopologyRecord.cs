using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The newest topology document, as a record that the cluster keeps for itself in one partition. So a change is a strong write, on the condition that
/// nobody else changed the document. There is no record before the first change: every node has the document of `cluster init`.
/// </summary>
internal static class TopologyRecord
{
    /// <summary>Where it is.</summary>
    public static readonly PartitionId Partition = new(0);

    public static ReadOnlySpan<byte> Key => "t"u8;

    /// <summary>The document, and the revision of its record. Null if there is no record. May wait for the disk.</summary>
    /// <exception cref="Io.CorruptionException">It is damaged on this node.</exception>
    /// <exception cref="TopologyException">A newer release wrote it.</exception>
    public static (Topology Topology, Revision Revision)? Read(PartitionStore store)
    {
        using var records = store.PinSystem();
        return records.TryGet(Key, includeOverlay: false, out var info, out var value) ? (Topology.Decode(value), info.Revision) : null;
    }
}
