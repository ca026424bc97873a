using KvStore.Protocol.Messages;

namespace KvStore.Bench.Peers.Kvd;

internal static class Primaries
{
    /// <summary>
    /// Whether each partition has its preferred primary. In a new cluster, one node may lead all of them for a while.
    /// Its puts then need fewer syncs and TCP segments, so two clusters compare only when both are balanced.
    /// </summary>
    public static bool AreBalanced(TopologyReply topology) =>
        topology.Leaders.Index().All(leader => leader.Item == topology.ReplicasOf(leader.Index)[0]);
}
