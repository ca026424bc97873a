using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// Decides which node should lead each partition that has a local replica: when that replica campaigns, and to which node it transfers leadership. It runs on
/// the heartbeat thread.
/// </summary>
internal sealed class LeaderBalancer(
    NodeContext context, ReplicaMap replicaMap, LocalHealthCheck localHealth, PeerTable peers, Prng random)
{
    private const int FailbacksPerSecond = 16;
    private const long CampaignStepNs = 50_000_000;
    private const long SecondNs = 1_000_000_000;

    /// <summary>A preferred node gets leadership back when it has been alive and healthy for this long.</summary>
    private const long HealthyBeforeFailbackNs = 10 * SecondNs;

    /// <summary>A failback has succeeded if the node still leads after this time.</summary>
    private const long KeptNs = 60 * SecondNs;

    /// <summary>For each partition, the target and the time (ns since boot) of its last failback.</summary>
    private readonly (PeerState? To, long AtNs)[] _failbacks = new (PeerState?, long)[context.Topology.PartitionCount];
    private long _nextFailbackNs;
    private int _failbacksLeft;

    /// <summary>The load makes the local syncs slow, and it would do the same to the next leader.</summary>
    private bool IsOnlySaturated => context.Load.IsSaturated && localHealth.Condition.ShouldLead();

    /// <summary>A drain makes each peer fitter, so the balancer transfers the remaining partitions.</summary>
    private TransferReason UnfitReason =>
        context.Drained || context.Leaving ? TransferReason.Drain : TransferReason.FitterPeer;

    private long TimeoutNs => context.Options.TimeoutNs;

    /// <summary>A leader transfer has failed if the target does not lead after this time.</summary>
    private long TransferTimeoutNs => 3 * Math.Max(TimeoutNs, SecondNs);

    /// <summary>A leader that has had no contact with a replica for this long transfers leadership to a node that reaches it.</summary>
    private long LinkDownNs => 5 * Math.Max(TimeoutNs, SecondNs);

    /// <summary>
    /// Schedules a campaign at startup. An existing leader may still have to connect, so it gets time to claim the partition or to show a longer log.
    /// </summary>
    public void CampaignIfIsolated(ReplicaStatus status) => Campaign(status, (TimeoutNs * 3 / 2) + DelayOf(status));

    /// <summary>
    /// Schedules a campaign in a partition without a leader. Replicas campaign one after the other: healthy nodes first, then in the order of preference.
    /// </summary>
    public void Campaign(ReplicaStatus status) => Campaign(status, DelayOf(status));

    /// <summary>
    /// Schedules a campaign while another one is in progress, as after a leader transfer. A distant candidate needs a round
    /// trip to get its votes and to claim the partition. An earlier campaign would depose it, after each failback again.
    /// </summary>
    public void CampaignAfterElection(ReplicaStatus status)
    {
        var roundTripNs = status.Configuration.Voters.Max(voter =>
            peers.TryGetValue(voter.Node, out var peer) && peer.Alive ? peer.RoundTrips.Read(context.NowNs) : 0);

        // Just after a suspension, the measured round trip may include all of it.
        Campaign(status, DelayOf(status) + Math.Min(roundTripNs, TransferTimeoutNs));
    }

    /// <summary>Begins a round, in which <see cref="Rebalance"/> is called for each partition that is led here.</summary>
    public void BeginRound(long now)
    {
        _failbacksLeft = 0;
        if (now < _nextFailbackNs || context.Load.HasDiskBacklog || context.DefersFailback) return;
        _nextFailbackNs = now + SecondNs;
        _failbacksLeft = FailbacksPerSecond;
    }

    /// <summary>
    /// Transfers leadership of a partition if another node is much fitter or reaches more of its replicas, or if a preferred node may have it back. The
    /// voters are asked in the order of preference, and the first that is ready takes over.
    /// </summary>
    /// <param name="claimedNs">Since when this node has led the partition (ns since boot).</param>
    public void Rebalance(ReplicaStatus status, long claimedNs, long now)
    {
        var voters = ByPreference(status, stackalloc NodeId[status.Configuration.Voters.Length]);
        foreach (var voter in voters)
        {
            // The peer may have halted and just transferred leadership here. So its state counts only once it has echoed this node's claim.
            if (!peers.TryGetValue(voter, out var peer) || !peer.Alive || peer.EchoedNs < claimedNs || peer.Exceptions.Contains(status.Id)) continue;
            var third = ThirdOf(status, peer);
            if (QuorumNeedsSlowDisk(peer, third)) continue;
            if (IsMuchFitter(peer, third)) Transfer(status.Id, peer.Id, UnfitReason);
            else if (ReachesMore(peer, third, now)) Transfer(status.Id, peer.Id, TransferReason.CutLink);

            // Leadership fails back only to the most preferred node or into a better zone, because the others are equally good.
            else if (_failbacksLeft > 0 && (voter == voters[0] || ZoneAdvantageOf(peer) > 0)
                && MayFailBackTo(peer, third, now))
            {
                _failbacksLeft--;
                _failbacks[status.Id.Value] = (peer, now);
                var keepsReplica = context.Topology.ReplicasOf(status.Id).Contains(context.Self);
                Transfer(status.Id, peer.Id, keepsReplica ? TransferReason.Failback : TransferReason.Move);
                return;
            }
        }
    }

    /// <summary>
    /// Returns a peer's fitness for a comparison with this node. Between zones of different rank, the distance does not count, because the operator has
    /// chosen where the clients are.
    /// </summary>
    public LeaderFitness FitnessOf(PeerState peer) =>
        ZoneAdvantageOf(peer) == 0 ? peer.Fitness : peer.Fitness with { RoundTripNs = localHealth.Fitness.RoundTripNs };

    /// <summary>
    /// The local disk hangs, so any replica with a working disk is a better leader, even a drained one or, failing that, a slow one. Withdrawing the claim is
    /// not enough, because followers do not campaign while they receive entries.
    /// </summary>
    public void TransferToWorkingDisk(ReplicaStatus status)
    {
        if (!TryTransfer(status, condition => condition.TakesWrites() && condition.SyncsInTime()))
            TryTransfer(status, ConditionTable.TakesWrites);
    }

    /// <summary>Returns the sync time of the slower of the other voters, or null if they are no majority without this node.</summary>
    public long? SyncNsWithoutSelf(ReplicaStatus status)
    {
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive || ThirdOf(status, peer) is not { } third) continue;
            if (third.Alive || peer.SeesAlive(third.Id)) return Math.Max(Expected(peer.Fitness), Expected(third.Fitness));
        }

        return null;

        // A disk that has just become slow has not completed a slow sync yet.
        long Expected(LeaderFitness other) =>
            !other.Condition.SyncsInTime() && other.SyncNs <= LoadDetector.SlowSyncNs ? 2 * TimeoutNs : other.SyncNs;
    }

    /// <summary>Checks whether the preferred node has kept a partition after a failback, and adjusts its backoff.</summary>
    public void CheckFailback(ReplicaStatus status, long now)
    {
        ref var failback = ref _failbacks[status.Id.Value];
        if (failback.To is not { } preferred || now - failback.AtNs < TransferTimeoutNs) return;
        if (!IsKept(status, preferred.Id)) preferred.FailbackBackoff.OnLost(now);
        else if (now - failback.AtNs < KeptNs) return;
        else preferred.FailbackBackoff.OnKept();
        failback = default;
    }

    /// <summary>Whether this node reaches the third replica, and the peer does not.</summary>
    private static bool ReachesLess(PeerState peer, PeerState? third) =>
        third is { Alive: true } && !peer.SeesAlive(third.Id);

    /// <summary>A peer that reaches less needs the local disk for each quorum, so its own faster disk gains nothing.</summary>
    private bool IsMuchFitter(PeerState peer, PeerState? third)
    {
        var (other, own) = (FitnessOf(peer), localHealth.Fitness);
        if (!other.MustReplace(own) || IsOnlySaturated || StaysInZone(peer, third)) return false;
        return !ReachesLess(peer, third) || other.MustReplace(own.WithDiskOf(other));
    }

    /// <summary>
    /// Whether the link from here to the third replica is cut while the peer reaches it. If the peer leads, all three replicas stay up to date. So the node in
    /// the middle takes over from both ends of a cut link, and keeps leadership until the link works again.
    /// </summary>
    private bool ReachesMore(PeerState peer, PeerState? third, long now)
    {
        if (third is not { Alive: false } || now - third.DownSinceNs <= LinkDownNs) return false;
        var (other, own) = (FitnessOf(peer), localHealth.Fitness);
        return peer.SeesAlive(third.Id) && (other.MayReplace(own) || other.WithDiskOf(own).MayReplace(own));
    }

    /// <summary>
    /// Whether leadership stays in this zone, although a peer in a worse zone is fitter. It does if the zone has two
    /// replicas with no fault but a slow disk. If the second one is fast, it takes over. If both are slow, a leader
    /// elsewhere would wait as long for a quorum, and its election would stop the partition for several slow syncs.
    /// </summary>
    private bool StaysInZone(PeerState peer, PeerState? third) => ZoneAdvantageOf(peer) < 0
        && third is { Alive: true }
        && (localHealth.Condition | third.Condition).LeadsSlowQuorum()
        && ZoneAdvantageOf(third) == 0;

    /// <summary>
    /// Whether the third replica is down, and this node's only fault is a slow disk. The peer would wait as long for a
    /// quorum, and its election would stop the partition for several slow syncs.
    /// </summary>
    private bool QuorumNeedsSlowDisk(PeerState peer, PeerState? third) =>
        !localHealth.Condition.SyncsInTime() && localHealth.Condition.LeadsSlowQuorum()
        && third is { Alive: false } && !peer.SeesAlive(third.Id);

    private bool TryTransfer(ReplicaStatus status, Func<NodeCondition, bool> isFit)
    {
        var isAsked = false;
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive || peer.Exceptions.Contains(status.Id)
                || !isFit(peer.Condition)) continue;
            Transfer(status.Id, peer.Id, TransferReason.HungDisk);
            isAsked = true;
        }

        return isAsked;
    }

    /// <summary>Returns the voter that is neither this node nor the peer. Returns null if the group is smaller or that node was removed.</summary>
    private PeerState? ThirdOf(ReplicaStatus status, PeerState peer)
    {
        foreach (var voter in status.Configuration.Voters)
            if (voter.Node != peer.Id && peers.TryGetValue(voter.Node, out var third)) return third;
        return null;
    }

    /// <summary>Fills a span with the voters. The first should lead when all are healthy.</summary>
    private Span<NodeId> ByPreference(ReplicaStatus status, Span<NodeId> nodes)
    {
        var voters = status.Configuration.Voters;
        nodes = nodes[..Math.Min(nodes.Length, voters.Length)];
        Span<long> ranks = stackalloc long[nodes.Length];
        for (var i = 0; i < nodes.Length; i++) (nodes[i], ranks[i]) = (voters[i].Node, RankOf(status.Id, voters[i].Node));
        ranks.Sort(nodes);
        return nodes;
    }

    /// <summary>Better zones come first. Within them, the preference list decides, and nodes that must give up their replica come last.</summary>
    private long RankOf(PartitionId partition, NodeId node)
    {
        var topology = context.Topology;
        var wanted = topology.ReplicasOf(partition);
        return ((long)topology.ZoneRankOf(node) << 32) + (wanted.IndexOf(node) is >= 0 and var rank ? rank : wanted.Length + node.Value);
    }

    /// <summary>Positive if the peer is in a better zone than this node, and negative if it is in a worse one.</summary>
    private int ZoneAdvantageOf(PeerState peer) => context.Topology.ZoneRankOf(context.Self) - context.Topology.ZoneRankOf(peer.Id);

    /// <summary>A node that passes leadership on to a more preferred one has not lost it.</summary>
    private bool IsKept(ReplicaStatus status, NodeId node) =>
        status.Read().Leader is { IsNone: false } leader && RankOf(status.Id, leader) <= RankOf(status.Id, node);

    private bool MayFailBackTo(PeerState peer, PeerState? third, long now)
    {
        var own = localHealth.Fitness;
        var (other, sinceNs) = IsBetterZoneSlower(peer, third)
            ? (FitnessOf(peer).WithDiskOf(own), peer.MayHoldReplicasSinceNs)
            : (FitnessOf(peer), peer.ShouldLeadSinceNs);
        return now - sinceNs >= HealthyBeforeFailbackNs && peer.FailbackBackoff.IsOver(now) && other.MayReplace(own)
            && !ReachesLess(peer, third) && replicaMap.LagOf(peer.Id).Entries <= LeaderTransfer.MaxLag;
    }

    /// <summary>
    /// Whether both other replicas are in one better zone, and the third has a slower disk. That zone would keep
    /// leadership with any disk of the peer (<see cref="StaysInZone"/>), so it also gets leadership back.
    /// </summary>
    private bool IsBetterZoneSlower(PeerState peer, PeerState? third) =>
        third is { Alive: true } && third.Condition.MayLead() && !third.Condition.ShouldLead()
        && ZoneAdvantageOf(peer) > 0 && ZoneAdvantageOf(peer) == ZoneAdvantageOf(third);

    private void Transfer(PartitionId partition, NodeId to, TransferReason reason) =>
        replicaMap.ShardOf(partition).Post(ShardEvent.Transfer(partition, to, reason));

    private void Campaign(ReplicaStatus status, long delayNs) =>
        replicaMap.ShardOf(status.Id).Post(ShardEvent.LeaderLost(status.Id, delayNs));

    private long DelayOf(ReplicaStatus status)
    {
        var own = (localHealth.Condition.SuccessorRank(), RankOf(status.Id, context.Self));
        var (before, better) = (0, false);
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive) continue;
            if ((peer.Condition.SuccessorRank(), RankOf(status.Id, peer.Id)).CompareTo(own) < 0) before++;
            better |= peer.Condition.MayLead() && !localHealth.Condition.MayLead();
        }

        return (before * CampaignStepNs) + (random.Next(10) * 1_000_000L) + (better ? TimeoutNs : 0);
    }
}
