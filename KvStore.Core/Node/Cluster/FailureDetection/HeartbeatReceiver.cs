using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.FailureDetection;

/// <summary>Applies the peers' heartbeats. It runs on the heartbeat thread.</summary>
internal sealed class HeartbeatReceiver(
    NodeContext context, ulong boot, ReplicaMap replicaMap, PeerWatermarks watermarks, FailureDetector failureDetector, LeaderTable leaders)
{
    public void Take(PeerState peer, Heartbeat heartbeat)
    {
        var from = peer.Id;
        var now = context.Clock.BootTimeNs;
        var arrivedNs = heartbeat.DeferredSinceNs ?? now;
        if (heartbeat.SenderBoot != peer.Boot)
        {
            peer.Boot = heartbeat.SenderBoot;
            peer.Reset();
            leaders.DropClaims(from);
        }

        watermarks.Advance(from, heartbeat.SenderBoot, heartbeat.Durable);
        TakeTime(peer, heartbeat, arrivedNs, now);
        failureDetector.Check(peer, arrivedNs);
        peer.Fitness = heartbeat.Fitness;
        if (!peer.Condition.ShouldLead()) peer.ShouldLeadSinceNs = now;
        if (!peer.Condition.MayHoldReplicas()) peer.MayHoldReplicasSinceNs = now;
        var knowsMe = heartbeat.ReceiverBoot == boot;
        peer.ConfirmedByPeer = knowsMe ? heartbeat.ConfirmedSequence : 0;
        if (knowsMe && heartbeat.EchoNs != 0 && heartbeat.EchoNs >= peer.EchoedNs) TakeEcho(peer, heartbeat, arrivedNs);
        peer.Outdated = heartbeat.Halted.Count(replica => replica.NeedsNewerRelease);
        peer.Corrupt = heartbeat.Halted.Count - peer.Outdated;
        ReportHalts(from, heartbeat);
        if (heartbeat.Holds is { } holds) peer.TakeHolds(holds);
        TakeClaims(peer, heartbeat, knowsMe ? heartbeat.EchoNs : 0, arrivedNs);
    }

    /// <summary>A heartbeat may have been delayed, and then carries an old time. Its echo bounds that delay.</summary>
    private void TakeTime(PeerState peer, Heartbeat heartbeat, long arrivedNs, long now)
    {
        context.Hlc.Observe(new HybridTimestamp(heartbeat.HlcTicks, peer.Id), context.Options.MaxClockSkewMs);
        var hasEcho = heartbeat.ReceiverBoot == boot && heartbeat.EchoNs != 0;
        long? maxDelayMs = hasEcho ? (arrivedNs - heartbeat.EchoNs - heartbeat.EchoHeldNs) / 1_000_000 : null;
        var wallMs = heartbeat.WallMs + (now / 1_000_000) - (arrivedNs / 1_000_000);
        if (maxDelayMs < context.Options.TimeoutMs || !context.Clock.IsAgreed)
            context.Clock.Observe(peer.Id, wallMs, heartbeat.Fitness.Condition.HasFlag(NodeCondition.ClockWrong), maxDelayMs);
        peer.SkewMs = wallMs + ((maxDelayMs ?? 0) / 2) - context.Clock.WallMs;
    }

    private void TakeEcho(PeerState peer, Heartbeat heartbeat, long arrivedNs)
    {
        if (heartbeat.EchoNs > peer.EchoedNs)
        {
            peer.RoundTrips.Add(Math.Max(1, arrivedNs - heartbeat.EchoNs - heartbeat.EchoHeldNs), context.Clock.BootTimeNs);
            peer.EchoedNs = heartbeat.EchoNs;
            peer.LastEchoNs = Math.Max(peer.LastEchoNs, arrivedNs);
        }

        peer.Exceptions.Clear();
        foreach (var exception in heartbeat.Exceptions)
        {
            peer.Exceptions.Add(exception.Partition);
            if (replicaMap.Find(exception.Partition) is not { Status: var status }) continue;
            if (exception.Term > status.Read().Term)
                replicaMap.ShardOf(status.Id).Post(ShardEvent.HigherTerm(status.Id, exception.Term));
        }
    }

    private static IEnumerable<(ushort, Term)> TermsOf(PeerClaims claims) =>
        claims.Partitions.Select(partition => (partition, claims[partition].Term));

    /// <summary>Passes halted replicas to their leaders on this node, which must repair them.</summary>
    private void ReportHalts(NodeId from, Heartbeat heartbeat)
    {
        foreach (var (id, applied) in heartbeat.Halted)
        {
            if (replicaMap.Find(id) is null || leaders.Own[id.Value].IsWithdrawn) continue;
            replicaMap.ShardOf(id).Post(ShardEvent.ReplicaHalted(id, from, applied));
        }
    }

    /// <summary>
    /// An echo means: "I follow you in everything that you claimed then, except for these partitions". A node that does not know the whole list cannot
    /// say this.
    /// </summary>
    private void TakeClaims(PeerState peer, Heartbeat heartbeat, long echoNs, long arrivedNs)
    {
        var knewList = peer.Claims.Confirmed != 0;
        var knowsList = peer.Claims.Apply(heartbeat);
        peer.NewestSentNs = knowsList ? heartbeat.SentNs : 0;
        peer.ArrivedNs = arrivedNs;
        if (!knowsList) return;
        peer.ListNs = Math.Max(peer.ListNs, arrivedNs);
        if (!knewList) replicaMap.Promises.Inherit(peer.Id, TermsOf(peer.Claims));
        leaders.ApplyClaims(peer, echoNs);
        if (!knewList) leaders.CampaignWhereLeaderless();
    }
}
