using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Sends each peer this node's condition, its claims, and the echo of the peer's last heartbeat. It runs on the heartbeat thread.</summary>
internal sealed class HeartbeatSender(
    NodeContext context, ulong boot, ReplicaMap replicaMap, WriteAheadLog log, LocalHealthCheck localHealth, PeerTable peers, OwnClaims own)
{
    private const int HoldReportsPerGcInterval = 10;

    private readonly ByteBuffer _buffer = new();
    private readonly Heartbeat _heartbeat = new();
    private LocalReplica[]? _reportedReplicas;
    private long _nextHoldsNs;

    public void SendToAll(long now)
    {
        _heartbeat.Halted.Clear();
        foreach (var held in replicaMap.All)
            if (HaltedReplica.Of(held.Status) is { } halted) _heartbeat.Halted.Add(halted);
        _heartbeat.Holds = HoldsToSend(now);
        foreach (var peer in peers.Values) Send(peer, now);
    }

    /// <summary>
    /// Holds are sent rarely, because the GC horizon advances rarely. But the peers must learn at once of which partitions this node has data, because they
    /// cannot ask while it is down. So the list is always complete, and none is sent while a replica closes, because its last fast writes are in no list yet.
    /// </summary>
    private List<ReplicaGcHold>? HoldsToSend(long now)
    {
        var all = replicaMap.All;
        if ((now < _nextHoldsNs && all == _reportedReplicas) || replicaMap.Closing > 0) return null;
        var holds = all.Select(held => new ReplicaGcHold(held.Id, held.Status.Hold)).ToList();
        foreach (var shard in replicaMap.Shards)
        {
            if (shard.LeftBehind is not { } left) return null;
            holds.AddRange(left);
        }

        _reportedReplicas = all;
        _nextHoldsNs = now + (context.Options.GcHorizonIntervalMs * 1_000_000L / HoldReportsPerGcInterval);
        return holds;
    }

    private void Send(PeerState peer, long now)
    {
        _heartbeat.SenderBoot = boot;
        _heartbeat.ReceiverBoot = peer.Boot;
        _heartbeat.HlcTicks = context.Hlc.Latest;
        _heartbeat.WallMs = context.Clock.OwnWallMs;
        _heartbeat.SentNs = now;
        _heartbeat.EchoNs = peer.NewestSentNs;
        _heartbeat.Sequence = own.Sequence;
        _heartbeat.BaseSequence = peer.ConfirmedByPeer;
        _heartbeat.Digest = own.Digest;
        _heartbeat.ConfirmedSequence = peer.Claims.Confirmed;
        _heartbeat.Durable = log.Durable;
        _heartbeat.EchoHeldNs = now - peer.ArrivedNs;
        _heartbeat.Fitness = localHealth.Fitness;
        _heartbeat.Changes.Clear();
        _heartbeat.Exceptions.Clear();
        own.CopyChangesSince(peer.ConfirmedByPeer, _heartbeat.Changes);
        PromiseClaims(peer, _heartbeat.Exceptions);
        _buffer.Clear();
        _heartbeat.Encode(_buffer);
        context.Transport.TrySend(peer.Id, PeerLane.Control, PeerFrame.Heartbeat, 0, _buffer.Written);
    }

    /// <summary>The echo promises each of the peer's claims that is no exception.</summary>
    private void PromiseClaims(PeerState peer, List<ClaimException> exceptions)
    {
        foreach (var partition in peer.Claims.Partitions)
        {
            var (id, claimed) = (new PartitionId(partition), peer.Claims[partition].Term);
            var term = replicaMap.Promises.Give(partition, peer.Id, claimed, peer.ArrivedNs, replicaMap.Find(id)?.Status);
            if (term != claimed) exceptions.Add(new ClaimException(id, term));
        }
    }
}
