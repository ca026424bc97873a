namespace KvStore.Daemon.Listeners;

/// <summary>Chooses the time by which tokens expire.</summary>
/// <remarks>
/// The log's time never goes back. After clocks that were ahead, it would lock out valid tokens and prolong new ones.
/// But the clocks alone would revive expired tokens after a boot at 1970.
/// </remarks>
internal static class TokenTime
{
    /// <summary>A clock before this date, in ms since the Unix epoch, has not been set.</summary>
    private static readonly long s_earliestMs =
        new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();

    /// <param name="clockMs">The time of most clocks, or null while they are unknown or tied.</param>
    /// <param name="logMs">The later of the clock and the logs' time.</param>
    public static ulong Of(long? clockMs, ulong logMs) => clockMs >= s_earliestMs ? (ulong)clockMs : logMs;
}
