using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The data of a replica that has left its group, because a forced recovery continued the partition from another replica. It is not open, so it never votes
/// and answers no reads. It stays until the partition's next replica on this node has all data, or until there are enough replicas elsewhere. If the chosen
/// replica is lost before that, a second forced recovery continues from this one.
/// </summary>
internal static class OrphanedReplica
{
    /// <summary>The configuration that marks a store as orphaned.</summary>
    public static RaftConfiguration Group => RaftConfiguration.Empty;

    public static bool Is(PartitionStore store) => RaftConfiguration.Decode(store.Configuration).IsEmpty;
}
