using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Backup.Saving;

/// <summary>
/// Dates a restore point by this host's clock, or by the cluster's if they differ. With a wrong date, --at would choose
/// the wrong data, and --keep would delete the wrong chain. A jump during the save has no effect.
/// </summary>
internal sealed class BackupClock(TimeProvider time, long skewMs)
{
    public const long MaxSkewMs = 3_000;

    private readonly DateTimeOffset _began = time.GetUtcNow();
    private readonly long _start = time.GetTimestamp();

    /// <summary>The time since the Unix epoch.</summary>
    public long NowMs => (_began + time.GetElapsedTime(_start)).ToUnixTimeMilliseconds() - skewMs;

    /// <summary>Whether the nodes' clocks have gone back, and have not reached the log time again.</summary>
    public bool IsBehindLog { get; private init; }

    public static async Task<BackupClock> OfAsync(KvClient client, CtlContext context)
    {
        var time = context.Streams.Time;
        var skewMs = client.ClusterTimeMs == 0 ? 0 : time.GetUtcNow().ToUnixTimeMilliseconds() - (long)client.ClusterTimeMs;
        if (Math.Abs(skewMs) <= MaxSkewMs) return new(time, 0);

        // After the nodes' clocks have gone back, the cluster time does not advance until they have caught up.
        var cluster = await context.Retry.RunAsync(_ => ClusterSurvey.AskAsync(client, context), context.Interrupted);
        if (cluster.ExpiresLate) return new(time, 0) { IsBehindLog = true };
        context.Say($"kvctl: this host's clock is {SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Abs(skewMs)))} "
            + $"{(skewMs > 0 ? "ahead of" : "behind")} the cluster's, so kvctl uses the cluster's time. Check the time service");
        return new(time, skewMs);
    }
}
