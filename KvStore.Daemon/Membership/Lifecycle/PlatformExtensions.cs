using KvStore.Core.Io;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Waiting and time, on top of an <see cref="IPlatform"/>.</summary>
internal static class PlatformExtensions
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(20);

    public static DateTimeOffset WallTime(this IPlatform platform) => DateTimeOffset.FromUnixTimeMilliseconds(platform.Clock.WallMs);

    public static UInt128 NewClusterId(this IPlatform platform) => new(platform.RandomNumber(), platform.RandomNumber());

    /// <param name="startNs">An earlier value of <see cref="IClock.BootTimeNs"/>.</param>
    public static TimeSpan Since(this IPlatform platform, long startNs) => new((platform.Clock.BootTimeNs - startNs) / TimeSpan.NanosecondsPerTick);

    /// <inheritdoc cref="IPlatform.RunAsync"/>
    public static Task RunAsync(this IPlatform platform, Action work) => platform.RunAsync(() =>
    {
        work();
        return Task.CompletedTask;
    });

    /// <summary>Returns when the condition holds, or after the timeout.</summary>
    public static async Task WaitUntilAsync(this IPlatform platform, Func<bool> condition, TimeSpan timeout)
    {
        var startNs = platform.Clock.BootTimeNs;
        while (!condition() && platform.Since(startNs) < timeout) await platform.DelayAsync(s_pollInterval, CancellationToken.None);
    }
}
