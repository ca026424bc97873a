namespace KvStore.Protocol.Client.Leasing;

/// <summary>The holder's timing of a lease, without I/O. Times are in milliseconds of the <see cref="BootClock"/>.</summary>
/// <remarks>
/// A primary counts the time to live from when it applied a renewal. The holder counts from before it first sent that renewal, so the holder's time ends
/// first. Renewals overlap, so that one that hangs does not delay the next.
/// </remarks>
/// <param name="grantSentMs">The time before the first attempt of the grant.</param>
internal sealed class LeaseSchedule(long ttlMs, long grantSentMs)
{
    private long _confirmedMs = grantSentMs;

    public long RenewAtMs { get; private set; } = grantSentMs + (ttlMs / 5);

    /// <summary>When the holder of a lock must begin to stop.</summary>
    public long StopAtMs => _confirmedMs + (ttlMs * 2 / 3);

    /// <summary>When it must have stopped. The rest of the time to live allows for clocks that run at different rates.</summary>
    public long KillAtMs => _confirmedMs + (ttlMs * 13 / 15);

    /// <summary>The timeout of a renewal.</summary>
    public long TimeoutMs => Math.Min(ttlMs * 2 / 3, 30_000);

    public void OnSending(long nowMs) => RenewAtMs = nowMs + (ttlMs / 5);

    /// <param name="sentMs">The time before the first attempt of this renewal.</param>
    public void OnRenewed(long sentMs) => _confirmedMs = Math.Max(_confirmedMs, sentMs);

    public void OnFailed(long nowMs) => RenewAtMs = Math.Min(RenewAtMs, nowMs + Math.Clamp(ttlMs / 30, 100, 2_000));
}
