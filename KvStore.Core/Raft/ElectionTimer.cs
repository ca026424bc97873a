using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>Says when a replica campaigns next. All randomness of a group is drawn here.</summary>
internal sealed class ElectionTimer(RaftOptions options, RaftState state, Prng random)
{
    private const long Unset = long.MinValue;
    private const int MaxWidenings = 2;
    private const int MaxBackoffs = 2;

    /// <summary>In ms of the driver's clock. 0 while the next tick must set it.</summary>
    public long DeadlineMs => _deadlineMs == Unset ? 0 : _deadlineMs;

    /// <summary>
    /// An election takes two syncs, and meanwhile the other replicas get no message from it. A campaign in that time would begin the next term, and
    /// be overtaken in the same way.
    /// </summary>
    private int ElectionDelayMs => 2 * state.SyncDelayMs;

    private long _deadlineMs = Unset;
    private int _lostVoteWaitMs;
    private bool _hasMetRival;
    private int _rivalries;
    private int _backoffs;

    /// <summary>The next tick starts a full timeout.</summary>
    public void Clear() => _deadlineMs = Unset;

    public void Set(long atMs) => _deadlineMs = atMs;

    /// <summary>After a sign of life of a leader: one to two timeouts from now (Raft paper, 5.2).</summary>
    public void Follow(long nowMs) => _deadlineMs = nowMs + random.Next(options.ElectionTimeoutMs, 2 * options.ElectionTimeoutMs);

    /// <summary>The same while another replica may be a candidate.</summary>
    public void Restart(long nowMs) => Follow(nowMs + ElectionDelayMs);

    /// <summary>There is a leader, so earlier rivals no longer matter.</summary>
    public void OnLeader() => (_hasMetRival, _rivalries) = (false, 0);

    /// <summary>Starts a round of vote requests, and limits how long it waits for a result.</summary>
    public void StartCampaign(long nowMs)
    {
        _backoffs = 0;
        AwaitReplies(nowMs);

        // The pause is drawn once per campaign. With a draw for each denial the smallest would count, and rivals would meet again. The range grows
        // with each rivalry, because rivals with slow links would meet again and again in a narrow one.
        if (_hasMetRival) _rivalries = Math.Min(_rivalries + 1, MaxWidenings);
        _hasMetRival = false;
        _lostVoteWaitMs = random.Next(options.LostVoteMinMs, options.LostVoteMaxMs << _rivalries);
    }

    /// <summary>The round got no verdict, and its requests were sent again. It now waits twice as long.</summary>
    public void BackOff(long nowMs)
    {
        _backoffs = Math.Min(_backoffs + 1, MaxBackoffs);
        AwaitReplies(nowMs);
    }

    /// <summary>A voter is reachable again, so the round need not wait out a backoff that grew in its absence.</summary>
    public void EndBackoff(long nowMs)
    {
        if (_backoffs == 0) return;
        _backoffs = 0;
        _deadlineMs = Math.Min(_deadlineMs, nowMs + _lostVoteWaitMs);
    }

    /// <summary>A campaign was denied. The next one comes soon, but not at the same time as that of a rival.</summary>
    public void Retry(long nowMs, RejectReason reason)
    {
        _hasMetRival |= reason == RejectReason.AlreadyVoted;
        var wait = reason == RejectReason.LeaderAlive ? options.LeaderAliveRetryMs : _lostVoteWaitMs;
        _deadlineMs = _deadlineMs == Unset ? nowMs + wait : Math.Min(_deadlineMs, nowMs + wait);
        if (reason == RejectReason.AlreadyVoted || state.Role == RaftRole.Candidate) _deadlineMs += ElectionDelayMs;
    }

    /// <summary>A campaign is not possible now. The timer expires again soon.</summary>
    public void PutOff(long nowMs) => _deadlineMs = nowMs + options.LeaderAliveRetryMs;

    /// <summary>Whether the deadline has passed. Sets one if there is none.</summary>
    public bool HasExpired(long nowMs)
    {
        if (_deadlineMs == Unset) Restart(nowMs);
        return nowMs >= _deadlineMs;
    }

    private void AwaitReplies(long nowMs)
    {
        var waitMs = options.CampaignTimeoutMs << _backoffs;
        _deadlineMs = nowMs + waitMs + random.Next(1 + (waitMs / 2));
    }
}
