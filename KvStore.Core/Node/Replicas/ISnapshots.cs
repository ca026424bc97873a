using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.Replicas;

/// <summary>Sends Raft snapshots to other nodes. Any thread may call it. At the end, the shard calls <see cref="Replica.OnSnapshotSent"/>.</summary>
internal interface ISnapshots
{
    /// <summary>
    /// Queues a snapshot for another replica. It has the state that is applied when the transfer starts, and pins nothing until then. Does nothing if a
    /// snapshot for that replica is already queued or in flight.
    /// </summary>
    /// <param name="store">The store of the local replica.</param>
    /// <param name="node">The node of the receiving replica.</param>
    /// <param name="needed">
    /// The receiver needs no snapshot if it has applied this entry by then. Null means that it is corrupt, and needs one unless it has applied more than this
    /// replica.
    /// </param>
    void Send(PartitionStore store, NodeId node, ReplicaId to, LogIndex? needed);

    /// <summary>Whether a snapshot waits because the node lacks disk space, or because earlier attempts failed.</summary>
    bool IsStuck(PartitionId partition, NodeId node);

    /// <summary>Ends all transfers from and to a replica that is being closed.</summary>
    void Forget(PartitionId partition);

    /// <summary>Runs work after all earlier requests, on a thread that may block on the disk.</summary>
    void Run(Action work);
}
