using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Whom this replica follows. Heartbeats name the primary, and as long as they do, Raft needs no election timer. <see cref="FollowerTracker"/> is the
/// counterpart for a primary.
/// </summary>
internal sealed class LeaderTracker(Shard shard, RaftNode raft)
{
    private RaftRole _role = raft.Role;
    private ReplicaId _leader;
    private long _leaderSinceNs;
    private Term _claimTerm;
    private bool _isClaimed;

    /// <summary>
    /// Another replica leads, and has had the time to decide about what it found in the logs. Where this node's disk hangs, or the way to it is cut,
    /// no verdict comes.
    /// </summary>
    public bool IsTakenOver => !_leader.IsNone && _leader != raft.Self && shard.NowNs - _leaderSinceNs > shard.Context.Options.TimeoutNs;

    /// <summary>A heartbeat says who leads.</summary>
    public void OnClaimed(NodeId leader, Term term)
    {
        (_isClaimed, _claimTerm) = (true, term);
        raft.Observe(term, raft.Configuration.ReplicaOn(leader) ?? default, shard.NowMs);
        TellRaft();
    }

    /// <summary>Nobody leads, so this replica may stand for election after a while.</summary>
    public void OnLost(long campaignAfterNs)
    {
        _isClaimed = false;
        TellRaft();
        if (_role is not (RaftRole.Leader or RaftRole.Learner)) raft.CampaignAt(shard.NowMs + (campaignAfterNs / 1_000_000));
    }

    /// <summary>Before each step of Raft, because its term may have changed.</summary>
    public void TellRaft()
    {
        var leads = raft.Role == RaftRole.Leader;
        raft.LeaderAlive = _isClaimed && _claimTerm == raft.Term && !leads;
        if (!leads && !raft.LeaderAlive) raft.SyncDelayMs = (int)(QuorumSyncTime.Of(shard.Context, raft.Configuration) / 1_000_000);
    }

    /// <summary>True if Raft follows another leader now, or none.</summary>
    public bool Look()
    {
        if (raft.Role != _role)
        {
            if (raft.Role is RaftRole.PreCandidate) Interlocked.Increment(ref shard.Context.Counters.Elections);
            _role = raft.Role;
        }

        if (raft.Leader == _leader) return false;
        (_leader, _leaderSinceNs) = (raft.Leader, shard.NowNs);
        if (!_leader.IsNone) Interlocked.Increment(ref shard.Context.Counters.LeaderChanges);
        return true;
    }
}
