using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Reads;

/// <summary>
/// The time in which no other replica can be elected, so that this leader may answer default reads alone (Ongaro's
/// thesis, section 6.4.1; decision 061). Times are ns since boot. Any thread.
/// </summary>
/// <remarks>
/// The followers' promises alone prove nothing after a gap. In the gap, a successor may have been elected, and have
/// moved the replicas away from the nodes that promise. So a lease needs an unbroken run of promises, and a
/// confirmation round that began within that run.
/// </remarks>
internal sealed class ReadLease
{
    private readonly Lock _gate = new();
    private Term _term;
    private RaftConfiguration? _group;
    private long _promisedSinceNs;
    private long _promisedUntilNs;

    /// <summary>0 until a round has confirmed the present run of promises.</summary>
    private long _endNs;

    /// <summary>The part of a promise that counts. This clock may be 10 % slow, and the other 10 % fast.</summary>
    public static long LengthNs(int promiseMs) => promiseMs * 800_000L;

    /// <summary>Read the clock after the request has arrived, and the replica's state after this call.</summary>
    public bool IsValid(long nowNs) => nowNs < Volatile.Read(ref _endNs);

    /// <summary>
    /// Ends the lease if the term or the group has changed. The shard calls this before any message leaves.
    /// </summary>
    /// <param name="group">Null if the replica does not lead, or hands over.</param>
    public void Track(Term term, RaftConfiguration? group)
    {
        // Only the shard writes these two fields.
        if (term == _term && ReferenceEquals(group, _group)) return;
        lock (_gate)
        {
            (_term, _group) = (term, group);
            Break();
        }
    }

    /// <summary>A majority of this group has promised to elect no successor of this term before a time.</summary>
    public void Extend(Term term, RaftConfiguration group, long untilNs, long nowNs)
    {
        lock (_gate)
        {
            if (term != _term || !ReferenceEquals(group, _group)) return;
            if (untilNs <= Math.Max(nowNs, _promisedUntilNs)) return;
            if (nowNs >= _promisedUntilNs)
            {
                Break();
                _promisedSinceNs = nowNs;
            }

            _promisedUntilNs = untilNs;
            if (_endNs != 0) Volatile.Write(ref _endNs, untilNs);
        }
    }

    /// <summary>A majority has confirmed this leader in a round that began no earlier than the given time.</summary>
    public void Confirm(long askedNs)
    {
        if (Volatile.Read(ref _endNs) != 0) return;
        lock (_gate)
            if (askedNs >= _promisedSinceNs) Volatile.Write(ref _endNs, _promisedUntilNs);
    }

    /// <summary>Ends the lease, before a heartbeat frees the followers from their promises.</summary>
    public void End()
    {
        lock (_gate) Break();
    }

    private void Break()
    {
        _promisedUntilNs = 0;
        Volatile.Write(ref _endNs, 0);
    }
}
