using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Transfers leadership of all partitions away from this node, before it stops or when an operator drains it. Any thread.</summary>
internal sealed class LeaderDrain(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats)
{
    /// <summary>
    /// Requests a transfer to every possible successor; the first that is ready takes over. Returns false if this node leads no partition that another node
    /// could take.
    /// </summary>
    public bool HandOver()
    {
        foreach (var shard in replicaMap.Shards) shard.Post(ShardEvent.Leaving);
        var led = false;
        foreach (var held in replicaMap.All)
        {
            if (held.Status.Read().Role != RaftRole.Leader) continue;
            foreach (var node in Successors(held.Status))
            {
                led = true;
                held.Shard.Post(ShardEvent.Transfer(held.Id, node, TransferReason.Drain));
            }
        }

        return led;
    }

    /// <summary>Returns the possible successors, healthy nodes first.</summary>
    private IEnumerable<NodeId> Successors(ReplicaStatus status) => status.Configuration.Voters
        .Select(voter => voter.Node)
        .Where(node => node != context.Self && heartbeats.IsAlive(node) && heartbeats.ConditionOf(node).TakesHandover())
        .OrderBy(node => heartbeats.ConditionOf(node).SuccessorRank());
}
