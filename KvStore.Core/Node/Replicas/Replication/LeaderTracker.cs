using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Tracks the leader that this replica follows. Heartbeats name the leader, and as long as they do, Raft needs no election timer.
/// <see cref="FollowerTracker"/> is the counterpart on a leader.
/// </summary>
internal sealed class LeaderTracker(Shard shard, RaftNode raft)
{
    private RaftRole _role = raft.Role;
    private ReplicaId _leader;
    private long _leaderSinceNs;
    private Term _claimTerm;
    private bool _isClaimed;

    /// <summary>
    /// Whether another replica has led for long enough to commit or truncate the entries of earlier terms. If this node's disk hangs, or its link is down, it
    /// does not learn the result.
    /// </summary>
    public bool IsTakenOver => !_leader.IsNone && _leader != raft.Self && shard.NowNs - _leaderSinceNs > shard.Context.Options.TimeoutNs;

    /// <summary>A heartbeat names the leader.</summary>
    public void OnClaimed(NodeId leader, Term term)
    {
        (_isClaimed, _claimTerm) = (true, term);
        raft.Observe(term, raft.Configuration.ReplicaOn(leader) ?? default, shard.NowMs);
        TellRaft();
    }

    /// <summary>The partition has no leader, so this replica may campaign after a delay.</summary>
    public void OnLost(long campaignAfterNs)
    {
        _isClaimed = false;
        TellRaft();
        if (_role is not (RaftRole.Leader or RaftRole.Learner)) raft.CampaignAt(shard.NowMs + (campaignAfterNs / 1_000_000));
    }

    /// <summary>Tells Raft whether its leader is alive. Called before each step of Raft, because the term may have changed.</summary>
    public void TellRaft()
    {
        var leads = raft.Role == RaftRole.Leader;
        raft.LeaderAlive = _isClaimed && _claimTerm == raft.Term && !leads;
        if (!leads && !raft.LeaderAlive) raft.SyncDelayMs = (int)(QuorumSyncTime.Of(shard.Context, raft.Configuration) / 1_000_000);
    }

    /// <summary>Returns true if the leader has changed since the last call.</summary>
    public bool PollChange()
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
