using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// One replica of one Raft group (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm"; Ongaro's thesis for
/// pre-vote, ReadIndex, leadership transfer): a state machine without I/O, clock, threads or payloads. Its owner, the driver, puts in
/// messages, times and notices of what its disk and state machine have done, and takes out work as a <see cref="RaftReady"/>. One
/// owner, not thread-safe; nothing is allocated per entry or message once the buffers have grown.
///
/// A group without traffic is silent: there are no heartbeats. The driver knows from elsewhere whether the leader lives and says so by
/// <see cref="LeaderAlive"/> and <see cref="CheckQuorum"/>.
///
/// A replica answers a candidate if the configuration known here names it a voter, or if its log reaches past that
/// configuration's entry, because an entry not applied here may have added it. A replica without any configuration answers no candidate:
/// it is empty, and may be so because it lost its state. A learner does answer: it is asked only by a candidate whose configuration, newer than
/// its own, has made it a voter. Appends are taken from any leader of the term.
/// </summary>
internal sealed class RaftNode
{
    private readonly RaftState _state;
    private readonly ReplicaLog _log;
    private readonly Outbox _outbox;
    private readonly Election _election;
    private readonly LeaderRole _leadership;
    private readonly FollowerRole _followership;
    private long _nowMs;

    private HardState _takenHardState;
    private LogIndex _takenCommit;
    private RaftRole _takenRole;
    private ReplicaId _takenLeader;
    private bool _readsLost;

    /// <param name="options">Times and limits.</param>
    /// <param name="self">This replica.</param>
    /// <param name="configuration">The configuration as of <paramref name="applied"/>; Empty for a replica that waits for its first snapshot.</param>
    /// <param name="hardState">As recovered.</param>
    /// <param name="log">As recovered; owned by the node from here on.</param>
    /// <param name="applied">The state machine's index.</param>
    /// <param name="durable">The last index on disk.</param>
    /// <param name="random">Owned by the node from here on.</param>
    public RaftNode(
        RaftOptions options, ReplicaId self, RaftConfiguration configuration, HardState hardState, RaftLog log, LogIndex applied,
        LogIndex durable, Prng random)
    {
        Invariant.Check(!self.IsNone);
        _state = new RaftState(self, configuration, hardState, log.LastTerm);
        _log = new ReplicaLog(log, hardState.Commit, applied, durable);
        _outbox = new Outbox(self);
        _election = new Election(options, _state, _log, _outbox, random);
        _leadership = new LeaderRole(options, _state, _log, _outbox);
        _followership = new FollowerRole(_state, _log, _outbox);
        _takenRole = Role;
        _takenHardState = new HardState(hardState.Term, hardState.Vote, Commit);
        _takenCommit = applied;
    }

    public ReplicaId Self => _state.Self;

    public RaftRole Role => _state.Role;

    public Term Term => _state.Term;

    /// <summary>The leader of the term. None if it is not known here.</summary>
    public ReplicaId Leader => _state.Leader;

    public LogIndex Commit => _log.Commit;

    public LogIndex Applied => _log.Applied;

    public LogIndex Durable => _log.Durable;

    /// <summary>
    /// The last entry that may be applied now. It falls when leadership ends. Only a leader applies ahead of its disk,
    /// because a follower's term, truncations and salvaged writes may be unsynced, too.
    /// </summary>
    internal LogIndex Applicable => Commit > Durable && Role == RaftRole.Leader ? _leadership.Applicable : _log.DurableCommit;

    public RaftLog Log => _log.Entries;

    /// <summary>The configuration applied last.</summary>
    public RaftConfiguration Configuration => _state.Configuration;

    public HardState HardState => new(Term, _state.Vote, Commit);

    /// <summary>This leader has committed an entry of its own term. Only then does it know what is committed (Raft paper, section 8).</summary>
    public bool HasCommittedInTerm => _leadership.HasCommittedInTerm;

    /// <summary>The replica that leadership is being handed to; None if no transfer is in flight.</summary>
    public ReplicaId TransferTarget => _leadership.TransferTarget;

    /// <summary>Whether this replica leads, and neither has asked nor is about to ask another one to take over.</summary>
    internal bool KeepsLeading => _state.Leads && TransferTarget.IsNone && !_leadership.IsPromisedAway;

    /// <summary>Messages dropped because no correct replica of this group sends them.</summary>
    public long IgnoredMessages { get; private set; }

    /// <summary>
    /// The leader lacks an entry that a follower has committed, and this replica is one of the two. That happens only if a voter has lost acknowledged state.
    /// The logs have diverged for good, so the driver has to give this replica up.
    /// </summary>
    public bool HasForked { get; private set; }

    /// <summary>
    /// Set by the driver: the node of a replica that leads this group in this very term was heard within the timeout. While true no
    /// election timer runs, and (pre-)votes are denied unless the leader itself asked for them. Falls back to false when the term changes.
    /// Setting it to false starts a full election timeout; <see cref="CampaignAt"/> after it brings the campaign nearer.
    /// </summary>
    public bool LeaderAlive
    {
        get => _state.LeaderAlive;
        set => _election.SetLeaderAlive(value);
    }

    /// <summary>Set by the driver: how long a majority needs for a sync. This replica gives the election of another one two such times more.</summary>
    public int SyncDelayMs { get => _state.SyncDelayMs; set => _state.SyncDelayMs = value; }

    /// <summary>When <see cref="Tick"/> is due, in the driver's ms; long.MaxValue if nothing is. 0 asks for a tick at once, to set a timer.</summary>
    public long NextDeadlineMs => !_state.Leads ? _election.DeadlineMs : MustHandOver ? 0 : _leadership.NextDeadlineMs;

    /// <summary>Whether this leader must step aside: it has promised leadership to another replica, or it may not lead and no transfer is in flight.</summary>
    private bool MustHandOver =>
        _leadership.IsPromisedAway || (!_state.MayLead && TransferTarget.IsNone && !_leadership.IsBeginning);

    /// <summary>Whether <see cref="TakeReady"/> has anything to give.</summary>
    public bool HasReady =>
        _leadership.HasWork || _outbox.Messages.Count > 0 || _leadership.ConfirmedReads.Count > 0 || _readsLost
        || HardState != _takenHardState || Applicable != _takenCommit || Role != _takenRole || Leader != _takenLeader;

    /// <summary>
    /// Takes a message in. For an Append <paramref name="entries"/> are its entries, and the driver at once does to its log what the
    /// decision says, marking the entries with <see cref="Term"/> as it is then. Nonsense is ignored and counted.
    /// </summary>
    /// <param name="message">The message.</param>
    /// <param name="entries">As many as the message says.</param>
    /// <param name="nowMs">The driver's clock.</param>
    /// <param name="capacity">
    /// How many of the entries the driver can take now; the leader is told to keep the others until <see cref="ReportCapacity"/>.
    /// </param>
    public AppendDecision Step(in RaftMessage message, ReadOnlySpan<EntryMeta> entries, long nowMs, int capacity = int.MaxValue)
    {
        SeeTime(nowMs);
        if (!message.IsWellFormed(Self, entries) || !MayAsk(message))
        {
            IgnoredMessages++;
            return default;
        }

        if (TryAnswerInAnyTerm(message)) return default;
        if (message.Term > Term) _election.BecomeFollower(message.Term, nowMs);
        AppendDecision decision = default;
        if (message.Term < Term) OnOldTerm(message);
        else if (message.Type == RaftMessageType.Append) decision = OnAppend(message, entries, capacity);
        else OnOwnTerm(message);
        Settle();
        return decision;
    }

    /// <summary>Does what is due at <paramref name="nowMs"/>: campaigns, sends again, gives up a transfer.</summary>
    public void Tick(long nowMs)
    {
        SeeTime(nowMs);
        if (!_state.Leads)
        {
            _election.Tick(nowMs);
            return;
        }

        _leadership.Tick(nowMs);
        if (MustHandOver && (_state.MayLead || !_leadership.TransferToNearest(nowMs))) StepDown();
    }

    /// <summary>
    /// Starts an election with a pre-vote. A transfer, which the leader itself asked for, skips the pre-vote. Leaders and non-voters ignore this
    /// call. So does every replica while the leader is alive, unless it is a transfer. It is put off while a committed configuration is not applied here.
    /// </summary>
    public void Campaign(long nowMs, bool transfer = false)
    {
        SeeTime(nowMs);
        _election.CampaignNow(nowMs, transfer);
    }

    /// <summary>Sets the time of the next campaign. A sign of life from a leader changes it again.</summary>
    public void CampaignAt(long atMs) => _election.CampaignAt(atMs);

    /// <summary>
    /// Reserves the next index for an entry of <paramref name="size"/> bytes. The driver at once appends the payload to its log under
    /// (Term, index). Sent with the next <see cref="TakeReady"/>, so that many proposals share a message.
    /// </summary>
    /// <param name="sendAtMs">
    /// If not 0, the entry is deferred until this time. It leaves earlier with an entry that is not deferred, for a read or a leadership transfer, and when a
    /// full message is uncommitted.
    /// </param>
    public ProposeResult Propose(int size, out LogIndex index, long sendAtMs = 0) => _leadership.Propose(size, isConfiguration: false, sendAtMs, out index);

    /// <summary>Sends deferred entries with the next <see cref="TakeReady"/>.</summary>
    public void SendDeferred() => _leadership.SendDeferred();

    /// <summary>
    /// Proposes an entry whose payload is a configuration (<see cref="EntryMeta.IsConfiguration"/> on every replica), one <see cref="ConfigurationChange"/>
    /// away from <see cref="Configuration"/>.
    /// Refused until every entry that may hold an earlier one is applied here: majorities of configurations two steps apart need not meet.
    /// </summary>
    public ProposeResult ProposeConfiguration(int size, out LogIndex index) => _leadership.Propose(size, isConfiguration: true, sendAtMs: 0, out index);

    /// <summary>
    /// Joins the gathering round of read confirmations and returns its number; null if this is not a leader, or one that has not committed
    /// an entry of its term. The caller notes its read index at this moment (thesis, 6.4).
    /// </summary>
    public ulong? RequestRead() => _leadership.RequestRead();

    /// <summary>
    /// Hands leadership to a voter: proposals stop, the target is brought up to the last entry, then told to campaign at once (thesis,
    /// 3.10). Given up after an election timeout: if the target had been told by then, this leader steps down, since the word may still arrive.
    /// False if this is not a leader or the target no other voter.
    /// </summary>
    /// <param name="graceMs">Is added to the timeout, for a target with a slow disk.</param>
    public bool TransferLeadership(ReplicaId target, long nowMs, int graceMs = 0)
    {
        SeeTime(nowMs);
        return _state.Leads && _leadership.Transfer(target, nowMs, graceMs);
    }

    /// <summary>
    /// The log is durable through <paramref name="index"/>, as it was appended while <see cref="Term"/> was <paramref name="term"/>. What
    /// was cut since is not counted (<see cref="ReplicaLog.RaiseDurable"/>), so the term must be that of the moment of appending, noted
    /// with the write, not that of the moment of the sync.
    /// </summary>
    public void OnDurable(Term term, LogIndex index)
    {
        Invariant.Check(term <= Term);
        if (_log.RaiseDurable(term, index) && _state.Leads) _leadership.CommitByMajority();
    }

    /// <summary>Each hard state with MustPersistHardState needs this. A candidate's vote counts from here.</summary>
    public void OnHardStateDurable(Term term)
    {
        Invariant.Check(term <= Term);
        if (term > _state.DurableTerm) _state.DurableTerm = term;
        _election.OnHardStateDurable(term, _nowMs);
        Settle();
    }

    /// <summary>Another replica has applied this entry. A leader finds out by itself.</summary>
    public void LearnCommit(LogIndex index, Term term) => _log.LearnCommit(_state.Leads ? Commit : index, term);

    /// <summary>The state machine is at <paramref name="index"/>, which must have been offered by <see cref="RaftReady.CommitThrough"/>.</summary>
    public void OnApplied(LogIndex index)
    {
        Invariant.Check(index <= Applicable);
        _log.RaiseApplied(index);
    }

    /// <summary>
    /// The driver applies a configuration entry (before it reports so by <see cref="OnApplied"/>). A leader that is not a voter any more
    /// tells the others the commit index and steps down.
    /// </summary>
    public void ApplyConfiguration(RaftConfiguration configuration)
    {
        if (configuration.Index < Configuration.Index) return;
        _state.Configuration = configuration;
        if (_state.Leads)
        {
            _leadership.AdoptConfiguration();
            if (configuration.IsVoter(Self)) return;
            _leadership.Send(_nowMs);
            StepDown();
        }
        else if (!_state.Campaigns || !configuration.IsVoter(Self))
        {
            _state.Role = _state.RoleAtRest;
        }
    }

    /// <summary>Steps down unless a majority follows this leader in this term: itself and <paramref name="heardFrom"/> (thesis, 6.2).</summary>
    public void CheckQuorum(ReadOnlySpan<ReplicaId> heardFrom, long nowMs)
    {
        SeeTime(nowMs);
        if (!_state.Leads) return;
        if (!Quorum.IsMajority(Configuration, Self, heardFrom)) StepDown();
    }

    /// <summary>Gives up leadership or a campaign. The next campaign comes after a full timeout.</summary>
    public void StepDown()
    {
        _election.StepDown();
        Settle();
    }

    /// <summary>
    /// The state machine is stalled, so this replica must not lead until <see cref="AllowLeading"/>. It still votes and takes entries.
    /// It campaigns only when a candidate's log is behind its own, because its log may be the only complete one that is left.
    /// If it leads now, it hands over to the voter whose log is nearest to its own, and waits while that one catches up, so that no entry
    /// is lost. Then it tries the next voter, and steps down when none takes over.
    /// </summary>
    public void ForbidLeading(long nowMs)
    {
        SeeTime(nowMs);
        _state.MayLead = false;
        _leadership.ForgetFailedTransfers();
        if (_state.Leads && (_leadership.IsBeginning || _leadership.TransferToNearest(nowMs))) return;
        if (_state.Leads || _state.Campaigns) StepDown();
    }

    public void AllowLeading() => _state.MayLead = true;

    /// <summary>
    /// Takes news about the group from another channel, the heartbeats between nodes: there is a <paramref name="term"/>, and
    /// <paramref name="leader"/> leads it (None if that is not known). A higher term ends leadership here. A leader of the same term becomes known.
    /// </summary>
    public void Observe(Term term, ReplicaId leader, long nowMs)
    {
        SeeTime(nowMs);
        if (term.Value > RaftMessage.LargestNumber || leader == Self) return;
        if (term > Term) _election.BecomeFollower(term, nowMs);
        if (term == Term && !leader.IsNone) _election.TryFollow(leader, isHeard: false, _nowMs);
        Settle();
    }

    /// <summary>
    /// A snapshot has replaced the state. It is durable, at this index and term, and has this configuration. The driver applies nothing while it
    /// installs a snapshot. True if the log after the index was kept, because it holds the entry at this index. If not, the log is now empty, and the
    /// driver must empty its own.
    /// </summary>
    public bool OnSnapshotInstalled(LogIndex index, Term term, RaftConfiguration configuration)
    {
        if (_state.Leads) StepDown();

        // The leader of an older term may lack what the snapshot holds.
        Observe(term, default, _nowMs);
        var kept = _log.InstallSnapshot(index, term, Term);
        ApplyConfiguration(configuration);
        if (!Leader.IsNone) _followership.ConfirmMatch(Leader);
        return kept;
    }

    /// <summary>A follower has installed a snapshot, and gets entries from there on. If it failed, the leader retries.</summary>
    public void OnSnapshotStatus(ReplicaId to, LogIndex snapshotIndex, bool ok, long nowMs) =>
        _leadership.OnSnapshotStatus(to, snapshotIndex, ok, nowMs);

    /// <summary>The bytes of entries in this leader's log that are not committed. 0 if this replica does not lead.</summary>
    public long UncommittedBytes => Role == RaftRole.Leader ? _leadership.UncommittedBytes : 0;

    /// <summary>The driver can take entries again that <see cref="Step"/> did not accept. This tells the leader, so that it need not probe.</summary>
    public void ReportCapacity()
    {
        if (!Leader.IsNone && Leader != Self && _log.Matched > LogIndex.Zero) _followership.ConfirmMatch(Leader);
    }

    /// <summary>Messages to a follower may be lost. The leader sends one at a time until the follower answers again.</summary>
    public void OnUnreachable(ReplicaId to, long nowMs) => _leadership.OnUnreachable(to, nowMs);

    /// <summary>
    /// A follower can be reached again, or the entries that it needs can be read now. The leader probes it at once, if only to send it the commit
    /// index.
    /// </summary>
    public void ResumeReplication(ReplicaId to) => _leadership.Resume(to);

    /// <summary>The node of a replica is reachable again. Messages that it did not answer before may be lost, but recent ones need not be.</summary>
    public void OnReturned(ReplicaId replica, long nowMs)
    {
        if (_state.Leads) _leadership.OnReturned(replica);
        else _election.OnVoterReturned(nowMs);
    }

    /// <summary>Forgets entries through <paramref name="through"/>, which must be applied.</summary>
    public void CompactLog(LogIndex through) => _log.CompactThrough(through);

    /// <summary>What this leader knows about a member. False if this replica does not lead, or if the replica is not another member.</summary>
    public bool TryGetProgress(ReplicaId replica, out Progress progress) => _leadership.TryGetProgress(replica, out progress);

    /// <summary>Moves the pending work into <paramref name="ready"/>, and replaces what was in it.</summary>
    public void TakeReady(RaftReady ready, long nowMs)
    {
        SeeTime(nowMs);
        ready.Clear();
        ready.NoOpIndex = _leadership.TakeNoOp();
        if (_state.Leads) _leadership.Send(_nowMs);
        ready.Messages.AddRange(_outbox.Messages);
        ready.ConfirmedReads.AddRange(_leadership.ConfirmedReads);
        ready.NeedSnapshot.AddRange(_leadership.NeedSnapshot);
        if (HardState != _takenHardState)
        {
            ready.HardState = HardState;
            ready.MustPersistHardState = Term != _takenHardState.Term || _state.Vote != _takenHardState.Vote;
        }

        ready.CommitThrough = Applicable;
        ready.ReadsLost = _readsLost;
        ClearTaken();
    }

    private void ClearTaken()
    {
        _outbox.Messages.Clear();
        _leadership.ConfirmedReads.Clear();
        _leadership.NeedSnapshot.Clear();
        _takenHardState = HardState;
        _takenCommit = Applicable;
        _takenRole = Role;
        _takenLeader = Leader;
        _readsLost = false;
    }

    // A pre-vote changes no replica's term, and neither does a vote that a live leader did not ask for: a replica that was cut off must not
    // depose the leader when it comes back (thesis, 4.2.3).
    private bool TryAnswerInAnyTerm(in RaftMessage message)
    {
        switch (message.Type)
        {
            case RaftMessageType.PreVote:
                _election.OnPreVote(message, _nowMs);
                return true;
            case RaftMessageType.PreVoteReply when message.Reject == RejectReason.None:
            case RaftMessageType.PreVoteReply when message.Reject == RejectReason.AlreadyVoted && message.Term < Term:
                _election.OnReply(message, _nowMs);
                return true;
            case RaftMessageType.Vote when message.Term > Term && _state.IsLed && !message.Transfer:
                _election.Deny(message, RejectReason.LeaderAlive);
                return true;
            default:
                return false;
        }
    }

    private void OnOwnTerm(in RaftMessage message)
    {
        switch (message.Type)
        {
            case RaftMessageType.Vote:
                _election.OnVote(message, _nowMs);
                break;
            case RaftMessageType.PreVoteReply or RaftMessageType.VoteReply:
                _election.OnReply(message, _nowMs);
                break;
            case RaftMessageType.AppendReply when _state.Leads:
                if (message.Commit > Log.LastIndex) HasForked = true;
                else if (!_leadership.OnAppendReply(message, _nowMs)) IgnoredMessages++;
                break;
            case RaftMessageType.ReadConfirm when Follow(message.From):
                _followership.ConfirmRead(message);
                break;
            case RaftMessageType.ReadConfirmReply when _state.Leads:
                _leadership.OnReadConfirmReply(message);
                break;
            case RaftMessageType.TimeoutNow when Follow(message.From):
                _election.CampaignNow(_nowMs, transfer: true);
                break;
        }
    }

    // A leader of an old term must learn of the new one, because it would continue otherwise. So must a candidate, because it would ask forever. A
    // denial comes from a replica that did not follow the candidate into its term.
    private void OnOldTerm(in RaftMessage message)
    {
        switch (message.Type)
        {
            case RaftMessageType.Append or RaftMessageType.ReadConfirm:
                _followership.Refuse(message);
                break;
            case RaftMessageType.Vote:
                _election.Deny(message, RejectReason.AlreadyVoted);
                break;
            case RaftMessageType.PreVoteReply or RaftMessageType.VoteReply when message.Reject != RejectReason.None:
                _election.OnReply(message, _nowMs);
                break;
        }
    }

    private AppendDecision OnAppend(in RaftMessage message, ReadOnlySpan<EntryMeta> entries, int capacity)
    {
        if (!Follow(message.From)) return default;
        HasForked |= _log.IsContradictedBy(message, entries);
        if (HasForked) return default;
        if (!_followership.TryAppend(message, entries, capacity, out var decision)) IgnoredMessages++;
        return decision;
    }

    private bool Follow(ReplicaId leader)
    {
        if (_election.TryFollow(leader, isHeard: true, _nowMs)) return true;
        IgnoredMessages++;
        return false;
    }

    private void Settle()
    {
        if (_state.Leads == _leadership.IsActive) return;
        if (_state.Leads) _leadership.Begin();
        else _readsLost |= _leadership.End();
    }

    private void SeeTime(long nowMs) => _nowMs = Math.Max(_nowMs, nowMs);

    private bool MayAsk(in RaftMessage message) =>
        message.Type is not (RaftMessageType.PreVote or RaftMessageType.Vote)
        || (!Configuration.IsEmpty && (Configuration.IsVoter(message.From) || message.Index > Configuration.Index));
}
