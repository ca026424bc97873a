using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Decides which peers live. Runs on the heartbeats' thread.</summary>
internal sealed class FailureDetector(NodeContext context, ReplicaMap replicaMap, LeaderTable leaders)
{
    /// <summary>A peer lives if something came from it within the timeout. If only its list is old, it lives, but leads nothing.</summary>
    public void Check(PeerState peer, long now)
    {
        var timeoutNs = context.Options.TimeoutNs;
        var alive = peer.LastHeardNs != 0 && now - peer.LastHeardNs < timeoutNs;
        if (alive && peer.Alive && now - peer.ListNs > timeoutNs) leaders.Lose(peer.Id);
        if (alive == peer.Alive) return;
        peer.Alive = alive;
        peer.DownSinceNs = alive ? 0 : now;
        context.Log.Info(alive ? $"{context.NameOf(peer.Id)} is up"
            : peer.LastHeardNs == 0 ? $"{context.NameOf(peer.Id)} has stopped"
            : $"{context.NameOf(peer.Id)} is down: nothing heard for {context.Options.TimeoutMs} ms");
        if (alive)
        {
            peer.UpSinceNs = now;
            peer.WellSinceNs = now;
            peer.ListNs = now;
            peer.HeardBackNs = now;
            foreach (var shard in replicaMap.Shards) shard.Post(ShardEvent.PeerReturned(peer.Id));
            return;
        }

        peer.TakeReport(null, now);
        peer.Forget();
        context.Clock.OnDown(peer.Id);
        leaders.OnDown(peer.Id);
    }
}
