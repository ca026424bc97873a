using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>Hands over everything that this node leads, before it stops or because an operator drains it. Any thread.</summary>
internal sealed class LeaderDrain(NodeContext context, ReplicaMap replicaMap, Heartbeats heartbeats)
{
    /// <summary>
    /// Asks every node that could take over. The first one that can does it. False if nothing is led here that another node could take.
    /// </summary>
    public bool HandOver()
    {
        var led = false;
        foreach (var held in replicaMap.All)
        {
            if (held.Status.Read().Role != RaftRole.Leader) continue;
            foreach (var node in Successors(held.Status))
            {
                led = true;
                held.Shard.Post(ShardEvent.Transfer(held.Id, node));
            }
        }

        return led;
    }

    /// <summary>Those that are well first.</summary>
    private IEnumerable<NodeId> Successors(ReplicaStatus status) => status.Configuration.Voters
        .Select(voter => voter.Node)
        .Where(node => node != context.Self && heartbeats.IsAlive(node) && (heartbeats.ConditionOf(node) & (NodeCondition.Leaving | NodeCondition.Drained)) == NodeCondition.None)
        .OrderBy(node => heartbeats.ConditionOf(node) != NodeCondition.None);
}
