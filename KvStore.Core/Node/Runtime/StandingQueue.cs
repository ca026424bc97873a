namespace KvStore.Core.Node.Runtime;

/// <summary>
/// Tells a burst from an overload, as CoDel tells a good queue from a standing one (RFC 8289, section 3). Each queue on
/// the path of a write has one. Not thread-safe.
/// </summary>
/// <remarks>
/// Three rules control the load:
/// <list type="number">
/// <item>A write that can finish within its deadline waits (<see cref="MaxWaitNs"/>).</item>
/// <item>A heavy flow waits in front of the log, so that light flows and renewals pass it
/// (<see cref="Replicas.Admission.ShardAdmission"/>).</item>
/// <item>Only a queue that has not drained for a whole default deadline is an overload (<see cref="IsOverloaded"/>).
/// Its owner then refuses the heaviest flows at once.</item>
/// </list>
/// </remarks>
internal struct StandingQueue
{
    /// <summary>The default deadline of a request.</summary>
    private const long IntervalNs = 5_000_000_000;

    private const long MinTargetNs = 400_000_000;

    /// <summary>A value of 16 MiB may wait for a second.</summary>
    private const long TargetNsPerByte = 60;

    /// <summary>Clients with a fixed number of requests keep a queue standing, but harm nothing while it is short.</summary>
    private const int ToleratedTargets = 4;

    private long? _sinceNs;
    private long _seenNs;
    private long _overloadedUntilNs;

    /// <summary>Returns the target wait: how long a write of this size should wait in one queue under overload.</summary>
    /// <param name="baseWriteNs">How long a write takes if it waits in no queue.</param>
    public static long TargetNs(long baseWriteNs, long bytes = 0) =>
        Math.Max(MinTargetNs, Math.Max(4 * baseWriteNs, bytes * TargetNsPerByte));

    /// <summary>Returns how long a write may wait. It keeps the last third of its time for its commit.</summary>
    public static long MaxWaitNs(long timeoutNs) => timeoutNs / 3 * 2;

    public readonly bool IsOverloaded(long nowNs) => nowNs < _overloadedUntilNs;

    /// <summary>Returns the time since the queue last drained.</summary>
    public readonly long AgeNs(long nowNs) => nowNs - _sinceNs ?? 0;

    public void OnDrained() => _sinceNs = null;

    /// <summary>Takes the wait of a write that is still in the queue, or has just left it.</summary>
    public void OnWait(long waitNs, long targetNs, long nowNs)
    {
        // If this write came long after the last observation, the queue may have drained unseen.
        var arrivedNs = nowNs - waitNs;
        if (_sinceNs is null || arrivedNs - _seenNs > targetNs) _sinceNs = arrivedNs;
        _seenNs = nowNs;
        if (waitNs > ToleratedTargets * targetNs) OnExcess(nowNs);
    }

    /// <summary>A write was refused, or has waited too long. That begins or prolongs the overload of a standing queue.</summary>
    public void OnExcess(long nowNs)
    {
        if (IsOverloaded(nowNs) || AgeNs(nowNs) >= IntervalNs) OnOverload(nowNs);
    }

    /// <summary>Begins or prolongs an overload, however long the queue has stood.</summary>
    public void OnOverload(long nowNs) => _overloadedUntilNs = nowNs + RefusalPeriod.MaxGapNs;

    /// <summary>For a queue without flows: takes the wait of a write, and returns whether to refuse that write.</summary>
    public bool TryShed(long waitNs, long targetNs, long nowNs)
    {
        OnWait(waitNs, targetNs, nowNs);
        if (waitNs <= targetNs || !IsOverloaded(nowNs)) return false;
        OnExcess(nowNs);
        return true;
    }
}
