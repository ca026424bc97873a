using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// Does what only a leader does: accept proposals, send entries to followers, commit, confirm reads, hand leadership over. <see cref="RaftNode"/>
/// begins and ends it, and decides everything else.
/// </summary>
internal sealed class LeaderRole(RaftOptions options, RaftState state, ReplicaLog log, Outbox outbox)
{
    private readonly Replicator _replicator = new(options, state.Self, log.Entries, outbox);
    private readonly ReadRounds _reads = new();
    private bool _noOpPending;
    private bool _hasWork;
    private LogIndex _pendingConfiguration;
    private long _uncommittedBytes;
    private long _transferDeadlineMs;
    private LogIndex _transferMatch;

    /// <summary>A successor was told to campaign.</summary>
    private bool _wasToldToCampaign;

    /// <summary>Voters that were asked to take over from this leader, but did not.</summary>
    private readonly List<ReplicaId> _didNotTakeOver = new(4);

    public bool IsActive { get; private set; }

    public bool HasCommittedInTerm { get; private set; }

    public ReplicaId TransferTarget { get; private set; }

    public List<ulong> ConfirmedReads { get; } = new(4);

    public List<ReplicaId> NeedSnapshot => _replicator.NeedSnapshot;

    public long UncommittedBytes => _uncommittedBytes;

    /// <summary>The first entry of the term is not in the log yet, so leadership cannot be handed over.</summary>
    public bool IsBeginning => _noOpPending;

    public LogIndex Applicable => options.AppliesUnsynced(state.Configuration) ? log.CommitBeforeUnsyncedConfiguration : log.DurableCommit;

    public bool HasWork => _hasWork || _noOpPending || _reads.CanStart;

    /// <summary>
    /// A successor was told to campaign, but did not take over in time. The message may still arrive, and would then cut entries that only this disk
    /// holds. So this leader accepts nothing more in this term.
    /// </summary>
    public bool IsPromisedAway => _wasToldToCampaign && TransferTarget.IsNone;

    public long NextDeadlineMs
    {
        get
        {
            var transfer = TransferTarget.IsNone ? long.MaxValue : _transferDeadlineMs;
            return Math.Min(Math.Min(_replicator.NextDeadlineMs(), _reads.Timer.AtMs), transfer);
        }
    }

    public void Begin()
    {
        IsActive = true;
        _replicator.Start(state.Configuration);
        _noOpPending = true;
        HasCommittedInTerm = false;
        _wasToldToCampaign = false;
        _didNotTakeOver.Clear();

        // Any inherited entry may hold a configuration that is not applied here yet.
        _pendingConfiguration = log.Entries.LastIndex;
        _uncommittedBytes = BytesIn(log.Commit, log.Entries.LastIndex);
    }

    /// <summary>Ends leadership. True if reads waited for a confirmation, which will not come.</summary>
    public bool End()
    {
        IsActive = false;
        _replicator.Stop();
        _noOpPending = false;
        _hasWork = false;
        HasCommittedInTerm = false;
        TransferTarget = ReplicaId.None;
        return _reads.Abandon();
    }

    /// <summary>Adopts a new configuration. A majority may now need more replicas, or fewer.</summary>
    public void AdoptConfiguration()
    {
        _replicator.Adopt(state.Configuration);
        SendDeferred(); // This leader may be about to step down.
        if (!state.Configuration.IsVoter(TransferTarget)) TransferTarget = ReplicaId.None;
        _hasWork = true;
        if (!state.Configuration.IsVoter(state.Self)) return;
        CommitByMajority();
        ConfirmReads();
    }

    public ProposeResult Propose(int size, bool isConfiguration, long sendAtMs, out LogIndex index)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(size);
        index = LogIndex.Zero;
        if (!state.Leads || _noOpPending) return ProposeResult.NotLeader;
        if (!TransferTarget.IsNone || _wasToldToCampaign) return ProposeResult.Transferring;
        if (isConfiguration && log.Applied < _pendingConfiguration) return ProposeResult.ConfigurationPending;
        if (_uncommittedBytes > 0 && _uncommittedBytes + size > options.MaxUncommittedBytes) return ProposeResult.QuotaExceeded;
        index = log.Entries.Append(state.Term, size, isConfiguration);
        if (isConfiguration) _pendingConfiguration = index;
        _uncommittedBytes += size;
        if (sendAtMs != 0 && _uncommittedBytes < options.MaxAppendBytes)
        {
            _replicator.Defer(sendAtMs);
            return ProposeResult.Accepted;
        }

        _replicator.Undefer();
        _hasWork = true;
        return ProposeResult.Accepted;
    }

    public void SendDeferred() => _hasWork |= _replicator.Undefer();

    /// <summary>A read may have to wait until deferred entries are committed.</summary>
    public ulong? RequestRead()
    {
        SendDeferred();
        return HasCommittedInTerm ? _reads.Join() : null;
    }

    public bool Transfer(ReplicaId target, long nowMs, int graceMs = 0)
    {
        if (_noOpPending || target == state.Self || !state.Configuration.IsVoter(target)) return false;
        if (target == TransferTarget) return true;
        TransferTarget = target;
        SendDeferred();
        _transferDeadlineMs = nowMs + options.ElectionTimeoutMs + graceMs;
        _transferMatch = _replicator.Find(target)!.Match;
        SendTimeoutNow();
        return true;
    }

    /// <summary>This leader must not lead any more, so every voter gets another chance to take over.</summary>
    public void ForgetFailedTransfers() => _didNotTakeOver.Clear();

    /// <summary>
    /// Hands leadership to the voter that has most of the log. Voters that answer come before silent ones. False if every voter was asked, and none
    /// took over.
    /// </summary>
    public bool TransferToNearest(long nowMs)
    {
        FollowerProgress? nearest = null;
        foreach (var follower in _replicator.Followers)
        {
            if (!state.Configuration.IsVoter(follower.Replica) || _didNotTakeOver.Contains(follower.Replica)) continue;
            if (nearest is null || Nearness(follower).CompareTo(Nearness(nearest)) > 0) nearest = follower;
        }

        return nearest is not null && Transfer(nearest.Replica, nowMs);

        static (bool Answers, LogIndex Match) Nearness(FollowerProgress follower) => (follower.State == ProgressState.Replicate, follower.Match);
    }

    public void Tick(long nowMs)
    {
        if (!TransferTarget.IsNone && nowMs >= _transferDeadlineMs) EndTransfer(nowMs);
        if (_replicator.Tick(nowMs)) _hasWork = true;
        if (!_reads.Timer.HasExpired(nowMs)) return;
        AskVoters();
        _reads.Timer.Restart(nowMs, options.RetransmitMs);
    }

    /// <summary>
    /// If this leader must not lead, it may be the only replica with the whole log. It then waits as long as its successor makes progress.
    /// </summary>
    private void EndTransfer(long nowMs)
    {
        var match = _replicator.Find(TransferTarget)!.Match;
        if (!state.MayLead && match > _transferMatch)
        {
            _transferMatch = match;
            _transferDeadlineMs = nowMs + options.ElectionTimeoutMs;
            return;
        }

        if (!state.MayLead) _didNotTakeOver.Add(TransferTarget);
        TransferTarget = ReplicaId.None;
    }

    /// <summary>False if no correct follower sends this.</summary>
    public bool OnAppendReply(in RaftMessage reply, long nowMs)
    {
        if (_replicator.Find(reply.From) is not { } follower) return true;
        _hasWork = true;
        if (reply.Reject == RejectReason.Busy)
        {
            _replicator.OnBusy(follower, reply, nowMs);
            return true;
        }

        if (reply.Reject != RejectReason.None)
        {
            if (reply.Index == LogIndex.Zero) return false;
            _replicator.OnRejected(follower, reply, nowMs);
            return true;
        }

        if (reply.Index > log.Entries.LastIndex) return false;
        follower.Acknowledge(reply.Index, reply.Commit, log.Entries.FirstIndex, nowMs);
        CommitByMajority();
        if (reply.From == TransferTarget) SendTimeoutNow();
        return true;
    }

    public void OnReadConfirmReply(in RaftMessage reply)
    {
        if (state.Configuration.IsVoter(reply.From) && _reads.Record(reply.From, reply.Context)) ConfirmReads();
    }

    /// <summary>
    /// Commits what a majority holds durably, if the newest of these entries is of this term. An older entry may be on a majority and still be
    /// replaced (Raft paper, 5.4.2 and figure 8).
    /// </summary>
    public void CommitByMajority()
    {
        var index = _replicator.MajorityIndex(state.Configuration, log.Durable);
        if (index <= log.Commit || log.Entries.TermAt(index) != state.Term) return;
        _uncommittedBytes -= BytesIn(log.Commit, index);
        log.RaiseCommit(index);
        HasCommittedInTerm = true;
        _hasWork = true;
    }

    private void ConfirmReads()
    {
        if (_reads.TakeConfirmed(state.Configuration) is var round and not 0) ConfirmedReads.Add(round);
    }

    public void OnSnapshotStatus(ReplicaId to, LogIndex snapshotIndex, bool ok, long nowMs)
    {
        if (_replicator.Find(to) is not { State: ProgressState.Snapshot } follower) return;
        follower.Probe(ok && snapshotIndex <= log.Entries.LastIndex ? snapshotIndex.Next : follower.Next);
        if (!ok) follower.Pause(nowMs);
        _hasWork = true;
    }

    public void OnUnreachable(ReplicaId to, long nowMs)
    {
        if (_replicator.Find(to) is not { } follower || follower.State == ProgressState.Snapshot) return;
        follower.Restart(empty: true);
        follower.Pause(nowMs);
    }

    public void Resume(ReplicaId to)
    {
        if (_replicator.Find(to) is not { } follower) return;
        follower.OnReturned();
        if (follower.State == ProgressState.Snapshot) return;
        follower.Restart(empty: false);
        if (_reads.Asked != 0 && state.Configuration.IsVoter(to)) Ask(follower);
        _hasWork = true;
    }

    public void OnReturned(ReplicaId replica)
    {
        _replicator.Find(replica)?.OnReturned();
        _hasWork = true;
    }

    public bool TryGetProgress(ReplicaId replica, out Progress progress)
    {
        var follower = _replicator.Find(replica);
        progress = follower is null
            ? default
            : new Progress(follower.Match, follower.Next, follower.State, follower.Inflight.Bytes, follower.HasForgotten, follower.StoredMs);
        return follower is not null;
    }

    /// <summary>
    /// Returns the index for the first entry of the term, if that is due. The entry is empty. A leader needs it, because only an entry of its own
    /// term tells it what is committed (Raft paper, section 8). The index is reserved only when the driver can append the entry at once. Otherwise a
    /// leader deposed in between would count an entry that the driver never saw.
    /// </summary>
    public LogIndex? TakeNoOp()
    {
        if (!_noOpPending) return null;
        _noOpPending = false;
        return log.Entries.Append(state.Term, 0);
    }

    /// <summary>Puts what can be sent into the outbox.</summary>
    public void Send(long nowMs)
    {
        _replicator.Send(state.Term, log.Commit, nowMs);
        _hasWork = false;
        if (!_reads.CanStart) return;
        _reads.Start(state.Self);
        _reads.Timer.Start(nowMs, options.RetransmitMs);
        AskVoters();
        ConfirmReads();
    }

    private void AskVoters()
    {
        foreach (var follower in _replicator.Followers)
            if (state.Configuration.IsVoter(follower.Replica)) Ask(follower);
    }

    private void Ask(FollowerProgress follower)
    {
        if (_reads.HasAnswered(follower.Replica)) return;
        outbox.Send(follower.Replica, new RaftMessage
        {
            Type = RaftMessageType.ReadConfirm,
            Term = state.Term,
            Commit = LogIndex.Min(log.Commit, follower.Match),
            Context = _reads.Asked,
        });
    }

    private void SendTimeoutNow()
    {
        var last = log.Entries.LastIndex;
        if (_replicator.Find(TransferTarget)!.Match != last) return;
        _wasToldToCampaign = true;
        outbox.Send(TransferTarget, new RaftMessage { Type = RaftMessageType.TimeoutNow, Term = state.Term, Index = last });
    }

    private long BytesIn(LogIndex after, LogIndex through)
    {
        long bytes = 0;
        for (var index = after.Next; index <= through; index = index.Next) bytes += log.Entries.SizeAt(index);
        return bytes;
    }
}
