using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>
/// Sends copies of a replica's state to other nodes. Any thread. The shard gets <see cref="ShardEventKind.SnapshotSent"/> at the end.
/// </summary>
internal interface ISnapshots
{
    /// <summary>
    /// Sends a replica the state that is applied when its turn comes. While it waits, it pins nothing. Nothing happens if it is being copied already, or
    /// waits for that.
    /// </summary>
    /// <param name="store">Of the replica here.</param>
    /// <param name="node">Where the other one is.</param>
    /// <param name="to">The other one.</param>
    /// <param name="needed">If it has applied this entry when its turn comes, it needs no copy. Null: it is damaged, and needs one unless it has applied more.</param>
    void Send(PartitionStore store, NodeId node, ReplicaId to, LogIndex? needed);

    /// <summary>Whether a copy waits because the node has no room for it, or because earlier ones failed.</summary>
    bool IsStuck(PartitionId partition, NodeId node);

    /// <summary>A replica here is being closed. Ends all copies from it and to it.</summary>
    void Forget(PartitionId partition);

    /// <summary>Runs something after all earlier requests, on a thread that may wait for the disk.</summary>
    void Run(Action work);
}
