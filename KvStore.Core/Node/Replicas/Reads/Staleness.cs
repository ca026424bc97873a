using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Reads;

/// <summary>Calculates how old a local answer of one replica may be at most.</summary>
/// <remarks>
/// A follower sends each peer its own clock reading s. When s has arrived, the leader reads its last log index L, and sends s back. Every write that
/// was acknowledged before s has an index of at most L. So when the follower has applied L, its state is not older than s. The arrival time of a
/// heartbeat would be wrong, because it may have waited in a socket. The commit index would be wrong, because a fast write is acknowledged before it
/// is committed. Only one attestation is pending at a time. If each newer one replaced it, none would ever complete under steady writes.
/// </remarks>
internal sealed class Staleness
{
    private readonly Lock _gate = new();
    private long _baseNs;
    private long _pendingNs;
    private Term _pendingTerm;
    private LogIndex _pendingIndex;
    private long _newestNs;
    private LogIndex _newestIndex;

    /// <summary>
    /// The leader of <paramref name="term"/> says that its log ended at <paramref name="last"/> some time after this node's clock read
    /// <paramref name="sentNs"/>.
    /// </summary>
    /// <param name="durableTerm">This replica's durable term. Attestations of other terms are ignored.</param>
    public void Attest(Term term, LogIndex last, long sentNs, Term durableTerm, LogIndex applied)
    {
        if (term != durableTerm) return;
        lock (_gate)
        {
            if (_pendingTerm != term) _pendingNs = 0;
            Promote(applied);
            _newestNs = sentNs;
            _newestIndex = last;
            if (_pendingNs == 0) TakeNewest(term);
            Promote(applied);
        }
    }

    /// <summary>Called on the leader: a majority followed it in its term when it sent the heartbeat with this time.</summary>
    public void Confirm(long sentNs)
    {
        lock (_gate)
        {
            _pendingNs = 0;
            _newestNs = 0;
            if (sentNs > _baseNs) _baseNs = sentNs;
        }
    }

    /// <summary>The replica's state was replaced. Nothing is known about it until the next attestation of the leader.</summary>
    public void Forget()
    {
        lock (_gate) _baseNs = _pendingNs = _newestNs = 0;
    }

    /// <summary>
    /// The latest time (ns since boot) for which the state with <paramref name="applied"/> has everything that was acknowledged. 0 = none since the
    /// process started. Read this before the view.
    /// </summary>
    public long BaseNs(Term term, LogIndex applied)
    {
        lock (_gate)
        {
            if (_pendingTerm == term) Promote(applied);
            return _baseNs;
        }
    }

    /// <summary>The bound in milliseconds, rounded up. It includes 1,000 ppm for the drift between two clocks. Null = no bound.</summary>
    public static long? BoundMs(long baseNs, long nowNs) => baseNs == 0 ? null : (long)Math.Ceiling(Math.Max(0, nowNs - baseNs) * 1.001 / 1e6) + 1;

    private void Promote(LogIndex applied)
    {
        while (_pendingNs != 0 && applied >= _pendingIndex)
        {
            if (_pendingNs > _baseNs) _baseNs = _pendingNs;
            _pendingNs = 0;
            if (_newestNs > _baseNs) TakeNewest(_pendingTerm);
        }
    }

    private void TakeNewest(Term term)
    {
        _pendingTerm = term;
        _pendingNs = _newestNs;
        _pendingIndex = _newestIndex;
        _newestNs = 0;
    }
}
