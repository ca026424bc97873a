using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// Decides who should lead the partitions that this node holds: when a replica here stands for election, and to whom it hands over while it leads.
/// Runs on the heartbeats' thread.
/// </summary>
/// <param name="context">Of the node.</param>
/// <param name="replicaMap">Of the node.</param>
/// <param name="self">The condition of this node.</param>
/// <param name="peers">All other nodes.</param>
/// <param name="random">Its own.</param>
internal sealed class LeaderBalancer(
    NodeContext context, ReplicaMap replicaMap, LocalHealthCheck self, PeerTable peers, Prng random)
{
    private const int ReturnsPerSecond = 16;
    private const long CampaignStepNs = 50_000_000;
    private const long SecondNs = 1_000_000_000;

    /// <summary>A node gets leadership back when it has been alive and well for this long ...</summary>
    private const long WellBeforeReturnNs = 10 * SecondNs;

    /// <summary>... and has kept it when it still leads after this.</summary>
    private const long KeptNs = 60 * SecondNs;

    /// <summary>For each partition, the peer that got it back, and when (ns since boot).</summary>
    private readonly (PeerState? To, long AtNs)[] _returned = new (PeerState?, long)[context.Topology.PartitionCount];
    private long _nextReturnNs;
    private int _returnsLeft;

    private long TimeoutNs => context.Options.TimeoutNs;

    /// <summary>A handover does not take longer. A node that does not lead by then did not take over.</summary>
    private long HandoverNs => 3 * Math.Max(TimeoutNs, SecondNs);

    /// <summary>If a primary has not heard a replica for this long, it hands over to a node that hears it.</summary>
    private long OutOfEarshotNs => 5 * Math.Max(TimeoutNs, SecondNs);

    /// <summary>
    /// Called at the start. The leader may still have to connect to this node. It gets time to say that it leads, or to show a longer log.
    /// </summary>
    public void CampaignIfIsolated(ReplicaStatus status) => Campaign(status, (TimeoutNs * 3 / 2) + DelayOf(status));

    /// <summary>
    /// Nobody leads, so the replicas stand for election one after the other, in the order of preference. Those on nodes that are well come first.
    /// </summary>
    public void Campaign(ReplicaStatus status) => Campaign(status, DelayOf(status));

    /// <summary>Begins a round, in which <see cref="HandOver"/> is called for each partition that is led here.</summary>
    public void BeginRound(long now)
    {
        _returnsLeft = 0;
        if (now < _nextReturnNs) return;
        _nextReturnNs = now + SecondNs;
        _returnsLeft = ReturnsPerSecond;
    }

    /// <summary>
    /// Hands over a partition that is led here, if another node can lead it much better or reaches more of its replicas, or if the preferred node may
    /// have it back.
    /// </summary>
    /// <param name="status">Of the partition.</param>
    /// <param name="claimedNs">Since when it has been led here.</param>
    /// <param name="now">Nanoseconds since boot.</param>
    public void HandOver(ReplicaStatus status, long claimedNs, long now)
    {
        foreach (var voter in status.Configuration.Voters)
        {
            // The peer may have halted, and just handed the partition over. So only what it said after it heard that this node leads counts.
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive || peer.EchoedNs < claimedNs || peer.Exceptions.Contains(status.Id)) continue;
            var third = ThirdOf(status, peer);
            if (peer.Fitness.MustRelieve(self.Fitness) || ReachesMore(peer, third, now)) Transfer(status.Id, peer.Id);

            // Only to the first in the order of preference: between the others there is nothing to choose.
            else if (_returnsLeft > 0 && peer.Id == PreferredOf(status) && MayReturnTo(peer, now) && !(third is { Alive: true } && !peer.Hears(third.Id)))
            {
                _returnsLeft--;
                _returned[status.Id.Value] = (peer, now);
                Transfer(status.Id, peer.Id);
            }
        }
    }

    /// <summary>
    /// The disk here hangs, so any replica whose disk works leads better, even a drained one, or else a slow one. It is not enough to claim the
    /// partition no longer, because the followers do not stand for election while they get entries.
    /// </summary>
    public void HandToWorkingDisk(ReplicaStatus status)
    {
        const NodeCondition unable = NodeCondition.DiskFull | NodeCondition.Leaving;
        if (!TryHandTo(status, avoiding: unable | NodeCondition.SlowDisk)) TryHandTo(status, avoiding: unable);
    }

    /// <summary>How long the slower of the other voters needs for a sync. Null if they are no majority without this node.</summary>
    public long? SyncNsWithoutSelf(ReplicaStatus status)
    {
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive || ThirdOf(status, peer) is not { } third) continue;
            if (third.Alive || peer.Hears(third.Id)) return Math.Max(Expected(peer.Fitness), Expected(third.Fitness));
        }

        return null;

        // A disk that has just become slow has not completed a slow sync yet.
        long Expected(LeaderFitness other) => other.Condition.HasFlag(NodeCondition.SlowDisk) && other.SyncNs <= LocalHealthCheck.SlowSyncNs ? 2 * TimeoutNs : other.SyncNs;
    }

    /// <summary>Whether a partition that was returned to the preferred node stayed there.</summary>
    public void JudgeReturn(ReplicaStatus status, long now)
    {
        ref var returned = ref _returned[status.Id.Value];
        if (returned.To is not { } preferred || now - returned.AtNs < HandoverNs) return;
        if (status.Read().Leader != preferred.Id) preferred.FailbackBackoff.OnLost(now);
        else if (now - returned.AtNs < KeptNs) return;
        else preferred.FailbackBackoff.OnKept();
        returned = default;
    }

    /// <summary>
    /// The link from here to the third replica is cut, but the peer hears it. If the peer leads, all three replicas stay up to date. So the node in
    /// the middle takes over from both ends of a cut link. It gives nothing back before the link is mended.
    /// </summary>
    private bool ReachesMore(PeerState peer, PeerState? third, long now) =>
        third is { Alive: false } && now - third.DownSinceNs > OutOfEarshotNs && peer.Hears(third.Id) && peer.Fitness.MayRelieve(self.Fitness);

    private bool TryHandTo(ReplicaStatus status, NodeCondition avoiding)
    {
        var isAsked = false;
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive || peer.Exceptions.Contains(status.Id) || (peer.Condition & avoiding) != 0) continue;
            Transfer(status.Id, peer.Id);
            isAsked = true;
        }

        return isAsked;
    }

    /// <summary>Null while the group is smaller, or if that node is no member any more.</summary>
    private PeerState? ThirdOf(ReplicaStatus status, PeerState peer)
    {
        foreach (var voter in status.Configuration.Voters)
            if (voter.Node != peer.Id && peers.TryGetValue(voter.Node, out var third)) return third;
        return null;
    }

    /// <summary>The voter that is to lead when all are well.</summary>
    private NodeId PreferredOf(ReplicaStatus status)
    {
        var preferred = default(NodeId);
        foreach (var voter in status.Configuration.Voters)
            if (preferred.IsNone || PlaceOf(status.Id, voter.Node) < PlaceOf(status.Id, preferred)) preferred = voter.Node;
        return preferred;
    }

    /// <summary>In the order of preference; those that are to give their replica up come last, in the order of their ids.</summary>
    private int PlaceOf(PartitionId partition, NodeId node)
    {
        var wanted = context.Topology.ReplicasOf(partition);
        return wanted.IndexOf(node) is >= 0 and var place ? place : wanted.Length + node.Value;
    }

    private bool MayReturnTo(PeerState peer, long now) =>
        now - peer.WellSinceNs >= WellBeforeReturnNs && peer.FailbackBackoff.IsOver(now) && peer.Fitness.MayRelieve(self.Fitness)
        && replicaMap.LagOf(peer.Id).Entries <= LeaderTransfer.MaxLag;

    private void Transfer(PartitionId partition, NodeId to) =>
        replicaMap.ShardOf(partition).Post(ShardEvent.Transfer(partition, to));

    private void Campaign(ReplicaStatus status, long delayNs) =>
        replicaMap.ShardOf(status.Id).Post(ShardEvent.LeaderLost(status.Id, delayNs));

    private long DelayOf(ReplicaStatus status)
    {
        var isWell = self.Condition == NodeCondition.None;
        var (before, better) = (0, false);
        foreach (var voter in status.Configuration.Voters)
        {
            if (!peers.TryGetValue(voter.Node, out var peer) || !peer.Alive) continue;
            var isPeerWell = peer.Condition == NodeCondition.None;
            if (isPeerWell == isWell ? PlaceOf(status.Id, peer.Id) < PlaceOf(status.Id, context.Self) : isPeerWell) before++;
            better |= isPeerWell && !isWell;
        }

        return (before * CampaignStepNs) + (random.Next(10) * 1_000_000L) + (better ? TimeoutNs : 0);
    }
}
