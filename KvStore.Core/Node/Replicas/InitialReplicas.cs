using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Ring;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>The replicas with which a new cluster begins. Later ones are opened by their groups.</summary>
internal static class InitialReplicas
{
    /// <summary>
    /// Creates the replicas that the first topology gives to a node, all or none. From then on, the manifest says which replicas the node holds or once held,
    /// and none of them is created again.
    /// </summary>
    public static void Create(StorageEngine storage, Topology first, NodeId self) => storage.CreatePartitions(
    [
        .. first.Partitions
            .Where(id => first.ReplicasOf(id).Contains(self) && storage.NewestReplicaOf(id).IsNone)
            .Select(id => (id, IdOf(first, id, self), ConfigurationOf(id, first))),
    ]);

    /// <summary>The replicas of each partition have the ids 1, 2 and 3, in preference order.</summary>
    /// <param name="node">One of the partition's three nodes.</param>
    public static ReplicaId IdOf(Topology first, PartitionId partition, NodeId node) => new((ulong)first.ReplicasOf(partition).IndexOf(node) + 1);

    private static byte[] ConfigurationOf(PartitionId id, Topology first)
    {
        var members = first.ReplicasOf(id).ToArray().Select(node => new Member(node, first.Find(node)!.Incarnation, IdOf(first, id, node)));
        return RaftConfiguration.Of([.. members]).Encode();
    }
}
