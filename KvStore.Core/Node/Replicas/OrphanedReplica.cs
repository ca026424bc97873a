using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The data of a replica that has left its group, because an operator let the partition go on from another copy. No replica has it open, so it never
/// votes and answers no reads. It stays until the partition's next replica here has all data, or until there are others elsewhere. If the other copy is
/// lost before, a second rescue goes on from this one.
/// </summary>
internal static class OrphanedReplica
{
    /// <summary>What the store has as its configuration.</summary>
    public static RaftConfiguration Group => RaftConfiguration.Empty;

    public static bool Is(PartitionStore store) => RaftConfiguration.Decode(store.Configuration).IsEmpty;
}
