namespace KvStore.Core.Ring;

/// <summary>Whether a rebuild has taken a member's replicas, and how often that has happened lately.</summary>
/// <param name="SinceMs">When the member became absent, or returned, in the cluster's time. 0 = it was never absent.</param>
/// <param name="Flaps">How often in a row it was rebuilt within a day of its return.</param>
internal readonly record struct Absence(bool IsAbsent, ulong SinceMs, byte Flaps)
{
    private const ulong FlapWindowMs = 24 * 3_600_000;
    private const int MaxDoublings = 6;

    /// <summary>By this factor the member waits longer for its share than after a single absence.</summary>
    public uint Backoff => 1u << Math.Min((int)Flaps, MaxDoublings);

    public ulong AgeMs(ulong nowMs) => nowMs - Math.Min(nowMs, SinceMs);

    public Absence Begun(ulong nowMs)
    {
        var isFlap = SinceMs > 0 && AgeMs(nowMs) < FlapWindowMs;
        return new Absence(IsAbsent: true, nowMs, (byte)(isFlap ? Math.Min(Flaps + 1, MaxDoublings) : 0));
    }

    public Absence Ended(ulong nowMs) => IsAbsent ? this with { IsAbsent = false, SinceMs = nowMs } : this;
}
