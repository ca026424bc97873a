using System.Collections.Immutable;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Cluster.Leadership;

/// <summary>
/// Raft's CheckQuorum, based on heartbeat echoes: checks that a majority still follows this node in each partition that it leads. It uses each group's Raft
/// configuration, because the topology may be newer or older.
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
            var followedNs = FollowedNs(held.Id, status.Configuration, now);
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

    /// <summary>
    /// Until when a majority of the group's voters certainly followed. While the configuration is joint, both halves need a majority. 0 if none
    /// follows now.
    /// </summary>
    private long FollowedNs(PartitionId partition, RaftConfiguration configuration, long now)
    {
        var followedNs = FollowedNs(partition, configuration.Voters, now);
        return configuration.IsJoint ? Math.Min(followedNs, FollowedNs(partition, configuration.VotersOutgoing, now)) : followedNs;
    }

    private long FollowedNs(PartitionId partition, ImmutableArray<Member> voters, long now)
    {
        Span<ulong> echoes = stackalloc ulong[RaftConfiguration.MaxMembers];
        for (var i = 0; i < voters.Length; i++)
        {
            echoes[i] = (ulong)(voters[i].Node == context.Self ? now : EchoedNs(voters[i].Node, partition, now));
            if (echoes[i] != 0) _fresh.Add(voters[i].Replica);
        }

        return (long)Quorum.MajorityValue(echoes[..voters.Length]);
    }

    private long EchoedNs(NodeId node, PartitionId partition, long now) =>
        peers.TryGetValue(node, out var peer) && !peer.Exceptions.Contains(partition) && now - peer.EchoedNs < _maxEchoAgeNs
        && peer.EchoedNs >= leaders.OwnSinceNs(partition) ? peer.EchoedNs : 0;
}
