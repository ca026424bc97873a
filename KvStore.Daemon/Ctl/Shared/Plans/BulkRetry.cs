using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Repeats requests of long commands: ten minutes without a majority, or with full disks, must not end hours of work.</summary>
/// <param name="limit">The total time for which one request is retried.</param>
internal sealed class BulkRetry(CtlContext context, TimeSpan limit)
{
    public static readonly TimeSpan Usual = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(30);

    /// <summary>Failures that clear within this time are not reported.</summary>
    private static readonly TimeSpan s_silence = TimeSpan.FromSeconds(3);

    private readonly HashSet<KvError> _told = [];

    public TimeSpan Limit => limit;

    /// <param name="request">Gets the number of the attempt, from 1 on. Repeating it must do no harm, whatever became of the one before.</param>
    /// <exception cref="KvException">The last attempt failed, or no other one can help.</exception>
    public async Task<T> RunAsync<T>(Func<ushort, Task<T>> request, CancellationToken cancellation)
    {
        var time = context.Streams.Time;
        var left = limit;
        var backoff = new Backoff(s_shortestPause, s_longestPause);
        for (ushort attempt = 1; ; attempt++)
        {
            var start = time.GetTimestamp();
            try
            {
                return await request(attempt);
            }
            catch (KvException failure) when (MayPass(failure.Code))
            {
                // An attempt may have copied data for hours before. It has waited only for its last answer.
                left -= Shorter(time.GetElapsedTime(start), context.Settings.Timeout);
                if (left < s_shortestPause) throw;
                if (limit - left >= s_silence) Tell(failure, left);
            }

            var pause = Shorter(backoff.Next(), left);
            await Task.Delay(pause, time, cancellation);
            left -= pause;
        }
    }

    /// <inheritdoc cref="RunAsync{T}"/>
    public Task RunAsync(Func<Task> request, CancellationToken cancellation) => RunAsync(async _ =>
    {
        await request();
        return true;
    }, cancellation);

    private static TimeSpan Shorter(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private static bool MayPass(KvError error) => error is not (
        KvError.InvalidRequest or KvError.TooLarge or KvError.ConditionFailed or KvError.NotInitialized or KvError.WrongCluster or KvError.UnsupportedVersion
        or KvError.Unauthorized or KvError.Cancelled or KvError.NotFound);

    /// <summary>Each reason once, although many requests may wait for the same.</summary>
    private void Tell(KvException failure, TimeSpan left)
    {
        lock (_told)
        {
            if (_told.Add(failure.Code)) context.Say($"kvctl: {failure.Message}; retrying for {SpokenDuration.Of(left)}");
        }
    }
}
