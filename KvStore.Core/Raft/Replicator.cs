using KvStore.Core.Primitives;

namespace KvStore.Core.Raft;

/// <summary>
/// The part of a leader that sends entries to the followers. It knows what each follower has, what may be sent to it, and which index a majority
/// holds.
/// </summary>
internal sealed class Replicator(RaftOptions options, ReplicaId self, RaftLog log, Outbox outbox)
{
    /// <summary>Entries from this index on wait until this time, unless an earlier entry takes them along. The time is long.MaxValue if none waits.</summary>
    private (LogIndex From, long UntilMs) _deferred = (default, long.MaxValue);

    public List<FollowerProgress> Followers { get; } = new(8);

    /// <summary>Followers that need a snapshot, and that the driver does not know about yet.</summary>
    public List<ReplicaId> NeedSnapshot { get; } = new(4);

    /// <summary>Starts without any knowledge about the followers. Each is probed at the end of the log.</summary>
    public void Start(RaftConfiguration configuration)
    {
        Stop();
        Adopt(configuration);
    }

    public void Stop()
    {
        Followers.Clear();
        NeedSnapshot.Clear();
        Undefer();
    }

    /// <summary>The newest entry may wait until this time. Entries that already wait keep their earlier time, and take this one along.</summary>
    public void Defer(long untilMs) => _deferred = (_deferred.UntilMs == long.MaxValue ? log.LastIndex : _deferred.From, Math.Min(untilMs, _deferred.UntilMs));

    /// <summary>No entry waits any longer. Returns whether one did.</summary>
    public bool Undefer()
    {
        var waited = _deferred.UntilMs != long.MaxValue;
        _deferred.UntilMs = long.MaxValue;
        return waited;
    }

    /// <summary>Adopts a new configuration. New members are probed, and removed ones forgotten.</summary>
    public void Adopt(RaftConfiguration configuration)
    {
        for (var i = Followers.Count - 1; i >= 0; i--)
            if (!configuration.Contains(Followers[i].Replica)) Followers.RemoveAt(i);
        foreach (var member in configuration.Voters) Add(member.Replica);
        foreach (var member in configuration.VotersOutgoing) Add(member.Replica);
        foreach (var member in configuration.Learners) Add(member.Replica);
    }

    public FollowerProgress? Find(ReplicaId replica)
    {
        foreach (var follower in Followers)
            if (follower.Replica == replica) return follower;
        return null;
    }

    /// <summary>The highest index that a majority (of both halves) holds durably. The leader itself holds <paramref name="durable"/>.</summary>
    public LogIndex MajorityIndex(RaftConfiguration configuration, LogIndex durable)
    {
        var index = MajorityIndex(configuration.Voters.AsSpan(), durable);
        return configuration.IsJoint
            ? LogIndex.Min(index, MajorityIndex(configuration.VotersOutgoing.AsSpan(), durable))
            : index;
    }

    /// <summary>Sends every follower what its state and window allow.</summary>
    public void Send(Term term, LogIndex commit, long nowMs)
    {
        if (nowMs >= _deferred.UntilMs) Undefer();
        foreach (var follower in Followers)
        {
            if (follower.State == ProgressState.Probe) SendProbe(follower, term, commit, nowMs);
            else if (follower.State == ProgressState.Replicate) SendWindow(follower, term, commit, nowMs);
        }
    }

    /// <summary>
    /// A follower refused an append, because the logs differ at the previous entry or before it. The leader goes back by whole terms (Raft paper,
    /// 5.3).
    /// </summary>
    public void OnRejected(FollowerProgress follower, in RaftMessage reply, long nowMs)
    {
        var isCurrent = IsCurrent(follower, reply);
        if (isCurrent && reply.Index > follower.Match)
        {
            var hint = LogIndex.Min(reply.Hint, reply.Index.Previous);
            follower.Probe(log.LastAtOrBelow(hint, reply.LogTerm).Next);
        }
        else if (isCurrent && follower.State == ProgressState.Probe)
        {
            // The leader can only ask again, less and less often.
            follower.Forget();
            return;
        }

        follower.Heard(nowMs);
    }

    /// <summary>A follower was too busy for an append. If several appends were in flight together, only the first answer counts.</summary>
    public void OnBusy(FollowerProgress follower, in RaftMessage reply, long nowMs)
    {
        if (IsCurrent(follower, reply) && !follower.IsHeld) follower.Hold(LogIndex.Min(reply.Index, log.LastIndex).Next, nowMs, options.MaxRetransmitMs);
    }

    /// <summary>Treats messages without an answer in time as lost. True if there is something to send.</summary>
    public bool Tick(long nowMs)
    {
        var expired = nowMs >= _deferred.UntilMs;
        foreach (var follower in Followers)
        {
            expired |= nowMs >= follower.NoticeDueMs;
            if (!follower.Timer.HasExpired(nowMs)) continue;
            follower.Retry(options.MaxRetransmitMs);
            expired = true;
        }

        return expired;
    }

    public long NextDeadlineMs()
    {
        var deadline = _deferred.UntilMs;
        foreach (var follower in Followers) deadline = Math.Min(deadline, Math.Min(follower.Timer.AtMs, follower.NoticeDueMs));
        return deadline;
    }

    private static bool IsCurrent(FollowerProgress follower, in RaftMessage reply) =>
        follower.State == ProgressState.Replicate || (follower.State == ProgressState.Probe && reply.Index == follower.Next.Previous);

    private void Add(ReplicaId replica)
    {
        if (replica != self && Find(replica) is null)
            Followers.Add(new FollowerProgress(replica, log.LastIndex.Next, options.RetransmitMs));
    }

    private LogIndex MajorityIndex(ReadOnlySpan<Member> voters, LogIndex durable)
    {
        Span<ulong> matches = stackalloc ulong[RaftConfiguration.MaxMembers];
        matches = matches[..voters.Length];
        for (var i = 0; i < voters.Length; i++)
            matches[i] = voters[i].Replica == self ? durable.Value : Find(voters[i].Replica)! is { HasForgotten: false } follower ? follower.Match.Value : 0;
        return new LogIndex(Quorum.MajorityValue(matches));
    }

    private void SendProbe(FollowerProgress follower, Term term, LogIndex commit, long nowMs)
    {
        if (follower.ProbeSent || !CanServe(follower, commit)) return;
        var count = 0;
        if (!follower.ProbeEmpty && follower.Next <= log.LastIndex) count = Batch(follower.Next, Math.Min(follower.Window, options.MaxAppendBytes), out _);
        SendAppend(follower, count, term, commit);
        follower.ProbeSent = true;
        follower.Timer.Start(nowMs, follower.RetransmitMs);
    }

    private void SendWindow(FollowerProgress follower, Term term, LogIndex commit, long nowMs)
    {
        if (!CanServe(follower, commit)) return;
        var lastDue = _deferred.UntilMs == long.MaxValue ? log.LastIndex : _deferred.From.Previous;
        while (follower.Next <= lastDue && follower.Inflight.Count < options.MaxInflightMessages)
        {
            var capacity = Math.Min(follower.Window, options.MaxInflightBytes) - follower.Inflight.Bytes;
            var size = log.SizeAt(follower.Next);
            if (follower.Inflight.Count > 0 && (size > capacity || size > options.MaxAppendBytes || IsLargeInFlight(follower))) break;
            var count = Batch(follower.Next, Math.Min(capacity, options.MaxAppendBytes), out var bytes);
            SendAppend(follower, count, term, commit);
            follower.Next += (ulong)count;
            follower.Inflight.Add(follower.Next.Previous, bytes);
            follower.Timer.Start(nowMs, follower.RetransmitMs);
        }

        if (IsLargeInFlight(follower))
        {
            follower.NoticeDueMs = long.MaxValue;
            return;
        }

        // No entry has taken the newest commit index along, so it is sent alone. This waits for a while, because an entry may still come, and only
        // one such message is in flight.
        var news = LogIndex.Min(commit, follower.Next.Previous);
        if (news <= follower.SentCommit)
        {
            follower.NoticeDueMs = long.MaxValue;
            return;
        }

        if (follower.KnownCommit < follower.NoticedCommit) return;
        if (follower.NoticeDueMs == long.MaxValue) follower.NoticeDueMs = NoticeTime(nowMs);
        if (nowMs < follower.NoticeDueMs) return;
        follower.NoticeDueMs = long.MaxValue;
        SendAppend(follower, 0, term, commit);
        follower.NoticedCommit = follower.SentCommit;
        follower.Timer.Start(nowMs, follower.RetransmitMs);
    }

    /// <summary>
    /// An entry that is larger than a normal message is sent alone, and nothing overtakes it. So the driver may choose a slower way for it.
    /// </summary>
    private bool IsLargeInFlight(FollowerProgress follower) => follower.Inflight.Count == 1 && follower.Inflight.Bytes > options.MaxAppendBytes;

    /// <summary>Rounds the time, so that the notices of many groups share a timer, a frame and a wake-up.</summary>
    private long NoticeTime(long nowMs)
    {
        var step = Math.Max(1, options.CommitNoticeMs);
        return (nowMs + options.CommitNoticeMs + step - 1) / step * step;
    }

    private bool CanServe(FollowerProgress follower, LogIndex commit)
    {
        if (follower.Next > log.SnapshotIndex && !IsLong(follower, commit)) return true;
        follower.AwaitSnapshot();
        NeedSnapshot.Add(follower.Replica);
        return false;
    }

    /// <summary>Whether a new replica lacks so much of the log that it should get a snapshot instead.</summary>
    private bool IsLong(FollowerProgress follower, LogIndex commit)
    {
        if (follower.Next.Previous == LogIndex.Zero) return Exceeds(follower.Next, commit, options.MaxReplayBytes);
        if (follower.Match != LogIndex.Zero) return false;
        var added = LogIndex.Min(follower.Replica.AddedIndex, commit);
        return follower.Next <= added && Exceeds(follower.Next, added, options.MaxStaleReplayBytes());
    }

    private bool Exceeds(LogIndex from, LogIndex through, long maxBytes)
    {
        long bytes = 0;
        for (var index = from; index <= through && bytes <= maxBytes; index = index.Next) bytes += log.SizeAt(index);
        return bytes > maxBytes;
    }

    private void SendAppend(FollowerProgress follower, int count, Term term, LogIndex commit)
    {
        var previous = follower.Next.Previous;
        outbox.Send(follower.Replica, new RaftMessage
        {
            Type = RaftMessageType.Append,
            Term = term,
            Index = previous,
            LogTerm = log.TermAt(previous),
            Commit = commit,
            EntryCount = count,
        });
        follower.SentCommit = LogIndex.Max(follower.SentCommit, LogIndex.Min(commit, previous + (ulong)count));
    }

    private int Batch(LogIndex from, int maxBytes, out int bytes)
    {
        var count = 1;
        bytes = log.SizeAt(from);
        var available = (int)Math.Min((ulong)options.MaxAppendEntries, log.LastIndex - from + 1);
        for (; count < available; count++)
        {
            var size = log.SizeAt(from + (ulong)count);
            if (size > maxBytes - bytes) break;
            bytes += size;
        }

        return count;
    }
}
