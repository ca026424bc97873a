namespace KvStore.Tests.Simulation;

/// <summary>The runtime's timers refuse a delay of over 49.7 days. The timers of a lane have no limit.</summary>
internal static class TimerLimit
{
    public const long MaxNs = (uint.MaxValue - 1L) * 1_000_000;

    /// <exception cref="ArgumentOutOfRangeException">A real timer would refuse the delay.</exception>
    public static long Checked(long delayNs)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(delayNs, MaxNs);
        return delayNs;
    }
}
