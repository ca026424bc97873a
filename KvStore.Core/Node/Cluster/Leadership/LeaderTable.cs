using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>The leader of each partition, according to the claims of this node and its peers. It runs on the heartbeat thread.</summary>
/// <remarks>
/// A replica has a leader as long as a recent list claims the partition in the replica's own term. The list must come from the current run of the
/// leader's process, and must not be older than the timeout. A node only claims a partition while the partition's shard runs and the log syncs,
/// because a node with a hanging disk must lose its partitions. A disk that is as slow as those of the other voters does not count as hanging:
/// each successor would lose the partition in the same way.
/// </remarks>
internal sealed class LeaderTable(NodeContext context, ReplicaMap replicaMap, WriteAheadLog log, PeerTable peers, LeaderBalancer balancer)
{
    private readonly KnownLeader[] _known = new KnownLeader[context.Topology.PartitionCount];
    private readonly long[] _ownSinceNs = new long[context.Topology.PartitionCount];

    /// <summary>What this node claims.</summary>
    public OwnClaims Own { get; } = new(context.Topology.PartitionCount);

    private long ShardTimeoutNs => (context.Options.TimeoutNs / 2) + context.Options.HeartbeatNs;

    /// <summary>Since when this node has claimed a partition in its present term (ns since boot).</summary>
    public long OwnSinceNs(PartitionId partition) => _ownSinceNs[partition.Value];

    /// <summary>The other node that claims a partition. None if there is none. Any thread.</summary>
    public NodeId ClaimantOf(PartitionId partition) => _known[partition.Value].Node;

    /// <summary>Updates this node's claims to the partitions that it leads now.</summary>
    public void Claim(long now)
    {
        var stallNs = log.DiskWaitNs(now);
        foreach (var held in replicaMap.All)
        {
            var status = held.Status;
            var seen = status.Read();
            var claims = seen.Role == RaftRole.Leader && !DiskHangs(status, stallNs)
                && !context.Load.ShardHangs(now - held.Shard.LastSliceNs, ShardTimeoutNs);
            if (claims && Own[status.Id.Value].Term != seen.Term) _ownSinceNs[status.Id.Value] = now;
            if (!claims && !Own[status.Id.Value].IsWithdrawn) status.Lease.End();
            Own.Set(status.Id.Value, claims ? new LeaderClaim(status.Id, seen.Term, seen.LastIndex, seen.Commit) : default);
            if (seen.Role == RaftRole.Leader) _known[status.Id.Value] = new KnownLeader(default, seen.Term, status);
        }

        // A replica that was closed while it led is not among them.
        for (var i = 0; i < _known.Length; i++)
            if (!Own[i].IsWithdrawn && StatusOf(i) is null) Own.Set(i, default);
        Own.Seal();
    }

    /// <summary>Applies a peer's complete list of claims.</summary>
    /// <param name="echoNs">
    /// The time (ns since boot) of the newest heartbeat from this node that the peer had received when it made the list, or 0 if it had received none.
    /// </param>
    public void ApplyClaims(PeerState peer, long echoNs)
    {
        foreach (var i in peer.AppliedClaims)
        {
            if (!peer.Claims[i].IsWithdrawn) continue;
            replicaMap.Promises.Release(i, peer.Id);
            if (_known[i].Node == peer.Id) DropClaim(i);
        }

        peer.AppliedClaims = peer.Claims.Partitions;
        foreach (var i in peer.Claims.Partitions)
        {
            var claim = peer.Claims[i];
            var status = StatusOf(i);
            var claimed = new KnownLeader(peer.Id, claim.Term, status);
            if (_known[i] != claimed) ApplyClaim(i, claimed);
            if (echoNs == 0 || status is null) continue;
            var seen = status.Read();
            status.Staleness.Attest(claim.Term, claim.LastIndex, echoNs, seen.DurableTerm, seen.Applied);
        }
    }

    /// <summary>Drops a node's claims, and lets the local replicas of those partitions campaign.</summary>
    public void DropClaims(NodeId node)
    {
        for (var i = 0; i < _known.Length; i++)
            if (_known[i].Node == node) DropClaim(i);
    }

    /// <summary>A node is down. It may have been a candidate where no node leads, so the others do not wait for the end of its election.</summary>
    public void OnDown(NodeId node)
    {
        foreach (var held in replicaMap.All)
        {
            var isLeaderless = _known[held.Id.Value].Node.IsNone && Own[held.Id.Value].IsWithdrawn;
            if (isLeaderless && held.Status.Configuration.ReplicaOn(node) is not null) balancer.Campaign(held.Status);
        }

        DropClaims(node);
    }

    /// <summary>Campaigns without further delay in partitions for which all voters have sent their claims and none leads.</summary>
    public void CampaignWhereLeaderless()
    {
        foreach (var held in replicaMap.All)
        {
            if (!_known[held.Id.Value].Node.IsNone || !Own[held.Id.Value].IsWithdrawn) continue;
            if (HasClaimsOfAllVoters(held.Status)) balancer.Campaign(held.Status);
        }
    }

    /// <summary>Transfers the partitions that another node should lead.</summary>
    public void Rebalance(long now)
    {
        balancer.BeginRound(now);
        var stallNs = log.DiskWaitNs(now);
        foreach (var held in replicaMap.All)
        {
            balancer.CheckFailback(held.Status, now);
            if (!Own[held.Id.Value].IsWithdrawn) balancer.Rebalance(held.Status, OwnSinceNs(held.Id), now);
            else if (held.Status.Role == RaftRole.Leader && DiskHangs(held.Status, stallNs)) balancer.TransferToWorkingDisk(held.Status);
        }
    }

    /// <summary>The first test only saves the search for the other voters.</summary>
    private bool DiskHangs(ReplicaStatus status, long stallNs) =>
        stallNs > context.Options.TimeoutNs && balancer.SyncNsWithoutSelf(status) is { } othersNs
        && context.Load.DiskHangs(stallNs, context.Options.TimeoutNs, othersNs);

    /// <summary>
    /// A claim may be older than what this node knows. It then comes from a leader that has been replaced by another one or by this node.
    /// </summary>
    private void ApplyClaim(int partition, KnownLeader claimed)
    {
        if (claimed.Term < _known[partition].Term) return;
        _known[partition] = claimed;
        if (claimed.Notified is { } status) replicaMap.ShardOf(status.Id).Post(ShardEvent.LeaderClaimed(status.Id, claimed.Node, claimed.Term));
        context.LeaderChanged?.Invoke(new PartitionId((ushort)partition));
    }

    private void DropClaim(int partition)
    {
        _known[partition].Node = default;
        if (StatusOf(partition) is not { } status) return;
        if (status.Read().Term > _known[partition].Term) balancer.CampaignAfterElection(status);
        else balancer.Campaign(status);
    }

    private bool HasClaimsOfAllVoters(ReplicaStatus status)
    {
        foreach (var voter in status.Configuration.Voters)
            if (peers.TryGetValue(voter.Node, out var peer) && peer.Claims.Confirmed == 0) return false;
        return true;
    }

    private ReplicaStatus? StatusOf(int partition) => replicaMap.Find(new PartitionId((ushort)partition))?.Status;
}
