using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// Elects and recognizes leaders: it keeps the timer, campaigns, answers the campaigns of others (Raft paper, 5.2 and 5.4.1; thesis, 9.6 for
/// pre-votes), and decides the role in <see cref="RaftState"/>.
/// </summary>
/// <remarks>
/// Silence never ends a round of a campaign; only a denial does. A vote needs two syncs and a round trip, and nothing bounds their time. A
/// candidate that began a new term after a timeout would discard each slow vote just before it arrives. So the candidate repeats the same
/// requests with exponential backoff, and counts a reply however late it comes.
/// </remarks>
internal sealed class Election(RaftOptions options, RaftState state, ReplicaLog log, Outbox outbox, Prng random)
{
    private readonly ElectionTimer _timer = new(options, state, random);
    private readonly VoteTally _tally = new();
    private ulong _preVoteRound;
    private long _preVoteWaitEndsMs;
    private bool _hasYielded;
    private Term? _awaitedElectionIn;
    private bool _isLeaderHeard;

    /// <summary>long.MaxValue while no campaign is planned.</summary>
    public long DeadlineMs => IsTimed ? _timer.DeadlineMs : long.MaxValue;

    private bool IsTimed => !state.IsLed && state.Role != RaftRole.Learner && state.MayLead;

    // The vote for another replica still waits for the disk, which has become slower than the timer expected. A campaign would win its pre-vote with the
    // third replica, and depose the leader that this very vote elects. Nor could it end sooner, because it needs the same disk.
    private bool IsVoteUnsent => state.AfterTermDurable && !state.Vote.IsNone && state.Vote != state.Self;

    /// <summary>If a leader lives, this ends a campaign. Otherwise the next tick starts a full timeout.</summary>
    public void SetLeaderAlive(bool alive)
    {
        if (state.LeaderAlive == alive) return;
        state.LeaderAlive = alive;
        _timer.Clear();
        if (alive && state.Campaigns) state.Role = state.RoleAtRest;
    }

    public void CampaignAt(long atMs) => _timer.Set(atMs);

    public void Tick(long nowMs)
    {
        if (IsTimed && _timer.HasExpired(nowMs)) ContinueCampaign(nowMs);
    }

    /// <summary>The node of a voter is reachable again. Requests that were sent to it may be lost.</summary>
    public void OnVoterReturned(long nowMs)
    {
        if (state.Campaigns) _timer.EndBackoff(nowMs);
    }

    public void CampaignNow(long nowMs, bool transfer)
    {
        if (state.MayLead) Campaign(nowMs, transfer);
    }

    // A pre-vote that is won is never repeated. Each repeat restarts the timer, so a rival that keeps asking would postpone the election forever.
    private void ContinueCampaign(long nowMs)
    {
        if (state.Role == RaftRole.PreCandidate && _tally.IsWon(state.Configuration)) BecomeCandidate(nowMs, transfer: false);
        else if (state.Campaigns && !_tally.HasDenial && !log.HasUnappliedConfiguration) RepeatRound(nowMs);
        else Campaign(nowMs, transfer: false);
    }

    private void Campaign(long nowMs, bool transfer)
    {
        if (state.Leads || !state.Configuration.IsVoter(state.Self) || (state.LeaderAlive && !transfer)) return;
        if (log.HasUnappliedConfiguration || (IsVoteUnsent && !transfer)) _timer.PutOff(nowMs);
        else if (transfer) BecomeCandidate(nowMs, transfer: true);
        else BecomePreCandidate(nowMs);
    }

    /// <summary>A higher term was seen.</summary>
    public void BecomeFollower(Term term, long nowMs)
    {
        var (campaigned, led) = (state.Campaigns, state.IsLed);
        EnterTerm(term, ReplicaId.None);
        state.Role = state.RoleAtRest;
        if (campaigned || led) _timer.Clear();
        if (campaigned) _timer.Retry(nowMs, RejectReason.AlreadyVoted);
    }

    /// <summary>
    /// A replica leads the current term. False if this term already has another leader. Only the leader itself certainly knows its name: others name its
    /// node, and this replica may know only an earlier replica there.
    /// </summary>
    /// <param name="leader">The replica.</param>
    /// <param name="isHeard">Whether it says so itself.</param>
    public bool TryFollow(ReplicaId leader, bool isHeard, long nowMs)
    {
        var isKnown = state.Leader == leader;
        if (state.Leads || (!isKnown && !state.Leader.IsNone && _isLeaderHeard)) return false;
        _isLeaderHeard = isHeard || (isKnown && _isLeaderHeard);
        state.Leader = leader;
        state.Role = state.RoleAtRest;
        _hasYielded = false;
        _timer.OnLeader();
        _timer.Follow(nowMs);
        return true;
    }

    public void StepDown()
    {
        if (state.Leads) state.Leader = ReplicaId.None;
        state.Role = state.RoleAtRest;
        _timer.Clear();
    }

    /// <summary>A pre-vote and its grant promise nothing, so neither waits for the disk.</summary>
    public void OnPreVote(in RaftMessage request, long nowMs)
    {
        if (state.IsLed) Deny(request, RejectReason.LeaderAlive);
        else if (!log.IsCoveredBy(request.Index, request.LogTerm)) DenyAndCampaign(request, nowMs);
        else if (options.Promise?.Stands == true) Deny(request, RejectReason.LeaderAlive);
        else if (state.Role == RaftRole.Candidate && state.AfterTermDurable && !HasLongerLog(request)) DenyAtOnce(request);
        else if (request.Term <= state.Term) Deny(request, RejectReason.AlreadyVoted);
        else if (state.Role == RaftRole.PreCandidate) AnswerRival(request);
        else if (AwaitsVoteOf(request.From)) RepeatRound(nowMs);
        else outbox.Grant(request, afterDurable: false);
    }

    // Only for a request whose log covers this one.
    private bool HasLongerLog(in RaftMessage request) => request.Index != log.Entries.LastIndex || request.LogTerm != log.Entries.LastTerm;

    // This candidate's requests wait for its disk. Meanwhile the asker would win its pre-vote with the third replica, and split the vote or depose the
    // winner. This denial names the term that is durable, so it need not wait. A voter does not deny like this, because its candidate may be dead.
    private void DenyAtOnce(in RaftMessage request) =>
        outbox.Deny(request, state.DurableTerm, RejectReason.AlreadyVoted, log.Commit, log.Entries.TermAt(log.Commit), afterDurable: false);

    // The voter's timer has run out while the request or its vote waited for a disk. A grant would end an election that is about to be won.
    private bool AwaitsVoteOf(ReplicaId voter) => state.Role == RaftRole.Candidate && state.Configuration.IsVoter(voter) && !_tally.HasAnswered(voter);

    // On a slow link, the pre-votes of two replicas cross. If both won, both would vote for themselves, and the split vote would cost two more syncs. So only
    // one continues: the one with the longer log, else the one that has won already, else the one with the lower id.
    private void AnswerRival(in RaftMessage request)
    {
        var isLonger = HasLongerLog(request);
        if (!isLonger && _tally.IsWon(state.Configuration))
        {
            Deny(request, RejectReason.AlreadyVoted);
            return;
        }

        outbox.Grant(request, afterDurable: false);
        if (isLonger ? !_hasYielded : request.From.Value < state.Self.Value) Yield();
    }

    public void OnVote(in RaftMessage request, long nowMs)
    {
        var isFree = state.Vote == request.From || (state.Vote.IsNone && state.Leader.IsNone);
        if (!isFree || !log.IsCoveredBy(request.Index, request.LogTerm))
        {
            Deny(request, isFree ? RejectReason.LogBehind : RejectReason.AlreadyVoted);
            return;
        }

        if (state.Vote.IsNone && options.Promise?.TryVote(state.Term, request.Transfer) == false)
        {
            Deny(request, RejectReason.LeaderAlive);
            return;
        }

        state.Vote = request.From;
        if (state.Role == RaftRole.PreCandidate) state.Role = state.RoleAtRest;
        _timer.Restart(nowMs);
        outbox.Grant(request, afterDurable: true);
    }

    public void Deny(in RaftMessage request, RejectReason reason) =>
        outbox.Deny(request, state.Term, reason, log.Commit, log.Entries.TermAt(log.Commit), state.AfterTermDurable);

    /// <summary>Counts an answer to the current campaign, and ignores all others. After a denial the next campaign comes sooner.</summary>
    public void OnReply(in RaftMessage reply, long nowMs)
    {
        if (reply.Reject != RejectReason.None && !state.Leads) log.LearnCommit(reply.Commit, reply.LogTerm);
        var isPreVote = reply.Type == RaftMessageType.PreVoteReply;
        if (state.Role != (isPreVote ? RaftRole.PreCandidate : RaftRole.Candidate)) return;
        if (reply.Context != (isPreVote ? _preVoteRound : state.Term.Value)) return;
        var granted = reply.Reject == RejectReason.None;
        _tally.Record(reply.From, granted);
        if (!granted) _timer.Retry(nowMs, reply.Reject);
        if (isPreVote && reply.Reject == RejectReason.LogBehind && !_hasYielded) Yield();
        else if (isPreVote && reply.Reject == RejectReason.AlreadyVoted && _awaitedElectionIn != state.Term) AwaitElection();
        else Decide(nowMs);
    }

    /// <summary>This replica's own vote counts when it is durable.</summary>
    public void OnHardStateDurable(Term term, long nowMs)
    {
        if (state.Role != RaftRole.Candidate || term != state.Term) return;
        _tally.Record(state.Self, granted: true);
        Decide(nowMs);
    }

    // The asker may be unable to win, while this replica can. So this replica campaigns at once instead of waiting for its timer. Logs are ordered,
    // so only one of two replicas does this to the other. A replica that already campaigns asks again if it has waited for a while, because its
    // questions may have gone to a node that was down. Even a replica that may not lead campaigns here, because it may be the only one with its entries. It
    // has no timer, so if its questions are lost, it asks again when the asker does.
    private void DenyAndCampaign(in RaftMessage request, long nowMs)
    {
        Deny(request, RejectReason.LogBehind);
        var hasAskedBefore = state.Role == RaftRole.PreCandidate && nowMs >= _preVoteWaitEndsMs;
        if (state.Role == RaftRole.Follower || hasAskedBefore || !state.MayLead) ContinueCampaign(nowMs);
    }

    // A majority can elect a leader without the longest log, and cut entries that an earlier leader acknowledged on its own disk alone. The
    // replica with that log campaigns now, because it was asked. This one yields to a longer log once only: a replica that cannot win must not
    // block the others. A tie has no such limit, because on a slow link the pre-votes of each round cross again.
    private void Yield()
    {
        _hasYielded = true;
        state.Role = state.RoleAtRest;
    }

    // Another election is in progress. This replica waits for it once in each term, because a candidate with a hung disk never finishes.
    private void AwaitElection()
    {
        _awaitedElectionIn = state.Term;
        state.Role = state.RoleAtRest;
    }

    private void Decide(long nowMs)
    {
        if (_tally.IsLost(state.Configuration))
        {
            state.Role = state.RoleAtRest;
        }
        else if (_tally.IsWon(state.Configuration))
        {
            if (state.Role != RaftRole.PreCandidate) BecomeLeader();
            else if (MustAwaitOthers(nowMs)) _timer.Set(_preVoteWaitEndsMs);
            else BecomeCandidate(nowMs, transfer: false);
        }
    }

    private bool MustAwaitOthers(long nowMs)
    {
        if (nowMs >= _preVoteWaitEndsMs || !state.MayLead || _hasYielded) return false;
        foreach (var voter in state.Configuration.Voters)
            if (!_tally.HasAnswered(voter.Replica)) return true;
        return false;
    }

    // This replica's own pre-vote counts at once, because a pre-vote promises nothing.
    private void BecomePreCandidate(long nowMs)
    {
        state.Role = RaftRole.PreCandidate;
        state.Leader = ReplicaId.None;
        _preVoteRound++;
        BeginRound(nowMs, transfer: false);
        _tally.Record(state.Self, granted: true);
        Decide(nowMs);
    }

    private void BecomeCandidate(long nowMs, bool transfer)
    {
        if (options.Promise?.TryVote(state.Term.Next, transfer) == false)
        {
            _timer.PutOff(nowMs);
            return;
        }

        EnterTerm(state.Term.Next, state.Self);
        state.Role = RaftRole.Candidate;
        BeginRound(nowMs, transfer);
    }

    private void BecomeLeader()
    {
        state.Role = RaftRole.Leader;
        state.Leader = state.Self;
        _hasYielded = false;
        _timer.OnLeader();
    }

    private void EnterTerm(Term term, ReplicaId vote)
    {
        state.EnterTerm(term, vote);
        log.ForgetMatch();
    }

    private void BeginRound(long nowMs, bool transfer)
    {
        _tally.Clear();
        _timer.StartCampaign(nowMs);
        AskSilentVoters(nowMs, transfer);
    }

    // A repeated request is no transfer: by now, another leader may have a right to stay.
    private void RepeatRound(long nowMs)
    {
        _timer.BackOff(nowMs);
        AskSilentVoters(nowMs, transfer: false);
    }

    private void AskSilentVoters(long nowMs, bool transfer)
    {
        var isPreVote = state.Role == RaftRole.PreCandidate;
        if (isPreVote) _preVoteWaitEndsMs = nowMs + options.PreVoteTimeoutMs;
        var request = isPreVote
            ? new RaftMessage { Type = RaftMessageType.PreVote, Term = state.Term.Next, Context = _preVoteRound }
            : new RaftMessage { Type = RaftMessageType.Vote, Term = state.Term, Context = state.Term.Value, Transfer = transfer };
        request = request with { Index = log.Entries.LastIndex, LogTerm = log.Entries.LastTerm };
        var configuration = state.Configuration;
        foreach (var voter in configuration.Voters)
            if (IsSilent(voter)) outbox.Send(voter.Replica, request, afterDurable: !isPreVote);
        foreach (var voter in configuration.VotersOutgoing)
            if (IsSilent(voter) && !configuration.Voters.Contains(voter)) outbox.Send(voter.Replica, request, afterDurable: !isPreVote);
    }

    private bool IsSilent(Member voter) => voter.Replica != state.Self && !_tally.HasAnswered(voter.Replica);
}
