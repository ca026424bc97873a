using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Decides which peers are alive, by a fixed timeout. It runs on the heartbeat thread. <see cref="Heartbeats"/> explains the mechanism.</summary>
internal sealed class FailureDetector(NodeContext context, ReplicaMap replicaMap, LeaderTable leaders)
{
    /// <summary>
    /// A peer is alive if any frame from it arrived within the timeout. If only its list of claims is too old, it stays alive but counts as leading nothing.
    /// </summary>
    public void Check(PeerState peer, long now)
    {
        var timeoutNs = context.Options.TimeoutNs;
        var alive = peer.LastContactNs != 0 && now - peer.LastContactNs < timeoutNs;
        if (alive && peer.Alive && now - peer.ListNs > timeoutNs) leaders.DropClaims(peer.Id);
        if (alive == peer.Alive) return;
        peer.Alive = alive;
        peer.DownSinceNs = alive ? 0 : now;
        context.Log.Info(alive ? $"{context.NameOf(peer.Id)} is up"
            : peer.LastContactNs == 0 ? $"{context.NameOf(peer.Id)} has stopped"
            : $"{context.NameOf(peer.Id)} is down: no heartbeat for {context.Options.TimeoutMs} ms");
        if (alive)
        {
            peer.UpSinceNs = now;
            peer.ShouldLeadSinceNs = now;
            peer.MayHoldReplicasSinceNs = now;
            peer.ListNs = now;
            peer.LastEchoNs = now;
            foreach (var shard in replicaMap.Shards) shard.Post(ShardEvent.PeerReturned(peer.Id));
            return;
        }

        peer.TakeReport(null, now);
        peer.Reset();
        context.Clock.OnDown(peer.Id);
        leaders.OnDown(peer.Id);
    }
}
