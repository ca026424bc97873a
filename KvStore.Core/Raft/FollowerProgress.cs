using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// What a leader knows about one follower, and which answers it awaits. When the follower has acknowledged the last entry and the commit index, the
/// leader awaits nothing, and both are silent.
/// </summary>
internal sealed class FollowerProgress(ReplicaId replica, LogIndex next, int retransmitMs)
{
    private const int FirstWindow = 16 << 10;

    private readonly int _retransmitMs = retransmitMs;

    public ReplicaId Replica { get; } = replica;

    public ProgressState State { get; private set; } = ProgressState.Probe;

    /// <summary>The follower has acknowledged, in the leader's term, that all entries up to this one are durable.</summary>
    public LogIndex Match { get; private set; }

    /// <summary>When it last acknowledged more than before; 0 = never.</summary>
    public long StoredMs { get; private set; }

    /// <summary>
    /// The follower no longer has entries that it had acknowledged: its log was lost or replaced by an older one, and perhaps its votes, too.
    /// Until it acknowledges those entries again, it counts as missing, and the leader does not send them.
    /// </summary>
    public bool HasForgotten { get; private set; }

    public LogIndex Next { get; set; } = next;

    public InflightWindow Inflight { get; } = new();

    /// <summary>While probing, only one message may be in flight. This one is.</summary>
    public bool ProbeSent { get; set; }

    /// <summary>Probes have no entries, because the follower went silent. A dead node must not be sent the same data again and again.</summary>
    public bool ProbeEmpty { get; private set; }

    /// <summary>The commit index the follower reported last.</summary>
    public LogIndex KnownCommit { get; private set; }

    /// <summary>The newest commit index that was sent to the follower. It may not have arrived.</summary>
    public LogIndex SentCommit { get; set; }

    /// <summary>When the commit index is sent alone, if no entry has taken it along by then. long.MaxValue if it need not be sent.</summary>
    public long NoticeDueMs { get; set; } = long.MaxValue;

    /// <summary>The commit index of the newest message that had nothing else. At most one such message is in flight.</summary>
    public LogIndex NoticedCommit { get; set; }

    public RetransmitTimer Timer = new();

    public int RetransmitMs { get; private set; } = retransmitMs;

    /// <summary>The follower's buffers were full, so it gets no entries for a while.</summary>
    public bool IsHeld { get; private set; }

    /// <summary>How long the last such pause was. 0 when the follower has accepted something since.</summary>
    private int _holdMs;

    /// <summary>
    /// How many bytes may be in flight to the follower. One entry is always permitted. After the follower was busy, the window starts with one entry and
    /// doubles with each answer, because many groups compete for the follower's memory.
    /// </summary>
    public int Window { get; private set; } = int.MaxValue;

    private bool IsWaiting => State switch
    {
        ProgressState.Probe => ProbeSent,
        ProgressState.Replicate => Inflight.Count > 0 || KnownCommit < SentCommit,
        _ => false,
    };

    /// <summary>
    /// Goes back to one message at a time. If the logs were known to agree, the first message begins there. Otherwise it begins where the last one
    /// did, because the start of the log is no better guess.
    /// </summary>
    public void Restart(bool empty) => Probe(State == ProgressState.Replicate ? Match.Next : Next, empty);

    /// <summary>Sends one message at a time, from <paramref name="next"/> on. Acknowledged entries are skipped.</summary>
    public void Probe(LogIndex next, bool empty = false)
    {
        State = ProgressState.Probe;
        Next = LogIndex.Max(next, Match.Next);
        ProbeSent = false;
        ProbeEmpty = empty;
        IsHeld = false;
        Inflight.Clear();
        SentCommit = KnownCommit;
        NoticedCommit = LogIndex.Zero;
        NoticeDueMs = long.MaxValue;
        Timer.Stop();
    }

    /// <summary>The follower accepted an append. Its log matches the leader's through <paramref name="match"/>.</summary>
    public void Acknowledge(LogIndex match, LogIndex commit, LogIndex firstRetained, long nowMs)
    {
        if (match > Match)
        {
            _holdMs = 0;
            StoredMs = nowMs;
            Window = (int)Math.Min(Math.Max(FirstWindow, 2L * Window), int.MaxValue);
        }

        IsHeld = false;
        HasForgotten &= match < Match;
        Match = LogIndex.Max(Match, match);
        Inflight.AcknowledgeThrough(match);
        if (State == ProgressState.Probe || (State == ProgressState.Snapshot && Match.Next >= firstRetained))
        {
            // After a restart the follower may know less than it once reported, so the newest report counts.
            KnownCommit = commit;
            SentCommit = commit;
            NoticedCommit = LogIndex.Zero;
            State = ProgressState.Replicate;
            Next = Match.Next;
        }
        else
        {
            KnownCommit = LogIndex.Max(KnownCommit, commit);
        }

        Next = LogIndex.Max(Next, Match.Next);
        Heard(nowMs);
    }

    /// <summary>Any answer shows that the follower is alive, so the timeout for what is still open starts again.</summary>
    public void Heard(long nowMs)
    {
        RetransmitMs = _retransmitMs;
        if (IsHeld) return;
        if (IsWaiting) Timer.Restart(nowMs, RetransmitMs);
        else Timer.Stop();
    }

    /// <summary>The follower's node is reachable again. Unanswered messages are resent now, without waiting for the backoff that grew in its absence.</summary>
    public void OnReturned()
    {
        RetransmitMs = _retransmitMs;
        if (State == ProgressState.Probe && !IsHeld) Probe(Next);
    }

    /// <summary>Sends nothing until an answer arrives or the timeout ends.</summary>
    public void Pause(long nowMs)
    {
        ProbeSent = true;
        Timer.Start(nowMs, RetransmitMs);
    }

    /// <summary>
    /// Sends nothing until the follower reports capacity. This pause lasts at most twice as long as the last one. Then a single entry probes again.
    /// </summary>
    /// <param name="next">The first entry that may differ. A new leader has no acknowledgement yet that would say this.</param>
    public void Hold(LogIndex next, long nowMs, int maxMs)
    {
        _holdMs = Math.Clamp(_holdMs * 2, _retransmitMs, maxMs);
        Probe(next);
        (IsHeld, ProbeSent, Window) = (true, true, 0);
        Timer.Restart(nowMs, _holdMs);
    }

    /// <summary>
    /// The follower refused a probe at <see cref="Match"/>, so it has lost entries. Late answers to earlier messages cannot be confused with this
    /// one, because only one probe is in flight.
    /// </summary>
    public void Forget() => HasForgotten = true;

    public void AwaitSnapshot()
    {
        State = ProgressState.Snapshot;
        IsHeld = false;
        Inflight.Clear();
        NoticeDueMs = long.MaxValue;
        Timer.Stop();
    }

    /// <summary>Treats everything in flight as lost. If the follower was busy, this probes again.</summary>
    public void Retry(int maxRetransmitMs)
    {
        if (IsHeld)
        {
            Probe(Next);
            return;
        }

        Restart(empty: true);
        RetransmitMs = Math.Min(RetransmitMs * 2, maxRetransmitMs);
    }
}
