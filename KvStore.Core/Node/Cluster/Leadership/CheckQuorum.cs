using System.Collections.Immutable;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// Raft's CheckQuorum, based on heartbeat echoes: checks that a majority still follows this node in each partition that it leads. It uses each group's Raft
/// configuration, because the topology may be newer or older. The same echoes extend the <see cref="ReadLease"/>.
/// </summary>
internal sealed class CheckQuorum(NodeContext context, ReplicaMap replicaMap, LeaderTable leaders, PeerTable peers)
{
    private readonly long[] _seenNs = new long[context.Topology.PartitionCount];
    private readonly List<ReplicaId> _fresh = [];

    /// <summary>The age at which an echo stops counting. On a slow link, even the newest echo is a round trip old.</summary>
    private long _maxEchoAgeNs;

    /// <summary>Discounts a pause of this process, during which it could not receive echoes.</summary>
    public void SubtractPause(long pauseNs, long now)
    {
        for (var i = 0; i < _seenNs.Length; i++) _seenNs[i] = Math.Min(now, _seenNs[i] + pauseNs);
    }

    /// <summary>
    /// A voter counts if it sent back a recent heartbeat that claimed the partition, and did not name the partition as an exception. A leader without
    /// a majority of such voters steps down after the timeout.
    /// </summary>
    public void Check(long now)
    {
        var roundTripNs = 0L;
        foreach (var peer in peers.Values) roundTripNs = Math.Max(roundTripNs, peer.RoundTrips.Read(now));
        _maxEchoAgeNs = context.Options.TimeoutNs + roundTripNs;
        foreach (var held in replicaMap.All)
        {
            var (i, status) = (held.Id.Value, held.Status);
            if (leaders.Own[i].IsWithdrawn) continue;
            _fresh.Clear();
            var configuration = status.Configuration;
            var (followedNs, leaseEndNs) = SupportOf(held.Id, configuration, now);
            status.Lease.Extend(leaders.Own[i].Term, configuration, leaseEndNs, now);
            if (followedNs > 0)
            {
                _seenNs[i] = Math.Max(_seenNs[i], followedNs);
                if (status.Read() is { HoldsAllAcknowledged: true } seen && seen.Term == leaders.Own[i].Term) status.Staleness.Confirm(followedNs);
            }
            else if (now - Math.Max(_seenNs[i], leaders.OwnSinceNs(held.Id)) > _maxEchoAgeNs)
            {
                held.Shard.Post(ShardEvent.QuorumSuspect(held.Id, [.. _fresh]));
            }
        }
    }

    /// <summary>While the configuration is joint, both halves need a majority.</summary>
    private Support SupportOf(PartitionId partition, RaftConfiguration configuration, long now)
    {
        var support = SupportOf(partition, configuration.Voters, now);
        if (!configuration.IsJoint) return support;
        var outgoing = SupportOf(partition, configuration.VotersOutgoing, now);
        return new(Math.Min(support.FollowedNs, outgoing.FollowedNs), Math.Min(support.LeaseEndNs, outgoing.LeaseEndNs));
    }

    private Support SupportOf(PartitionId partition, ImmutableArray<Member> voters, long now)
    {
        Span<ulong> echoes = stackalloc ulong[voters.Length];
        Span<ulong> leaseEnds = stackalloc ulong[voters.Length];
        for (var i = 0; i < voters.Length; i++)
        {
            var voter = SupportOf(voters[i].Node, partition, now);
            (echoes[i], leaseEnds[i]) = ((ulong)voter.FollowedNs, (ulong)voter.LeaseEndNs);
            if (echoes[i] != 0) _fresh.Add(voters[i].Replica);
        }

        return new((long)Quorum.MajorityValue(echoes), (long)Quorum.MajorityValue(leaseEnds));
    }

    private Support SupportOf(NodeId node, PartitionId partition, long now)
    {
        if (node == context.Self) return new(now, now + ReadLease.LengthNs(NodeOptions.MaxPromiseMs));
        var claimedNs = leaders.OwnSinceNs(partition);
        if (!peers.TryGetValue(node, out var peer) || peer.Exceptions.Contains(partition)
            || now - peer.EchoedNs >= _maxEchoAgeNs || peer.EchoedNs < claimedNs) return default;

        // A heartbeat that left just before the claim may have the same time.
        return new(peer.EchoedNs, peer.EchoedNs > claimedNs ? peer.EchoedNs + ReadLease.LengthNs(peer.PromiseMs) : 0);
    }

    /// <summary>What a voter, or a majority of voters, has told this leader.</summary>
    /// <param name="FollowedNs">Until when it certainly followed. 0 if it does not follow now.</param>
    /// <param name="LeaseEndNs">Until when it certainly elects no other leader.</param>
    private readonly record struct Support(long FollowedNs, long LeaseEndNs);
}
