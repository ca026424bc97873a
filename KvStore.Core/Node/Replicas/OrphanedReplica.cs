using KvStore.Core.Raft;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// The data of a stale replica that its node keeps for a forced recovery. Its group has removed it, or a forced recovery
/// has continued the partition from another replica. It is not open, so it never votes and answers no reads. The
/// partition's next replica on this node begins with this data.
/// </summary>
internal static class OrphanedReplica
{
    /// <summary>The configuration that marks a store as orphaned.</summary>
    public static RaftConfiguration Group => RaftConfiguration.Empty;

    public static bool Is(PartitionStore store) => RaftConfiguration.Decode(store.Configuration).IsEmpty;
}
