using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>Reads a <see cref="HistoryPoint"/> from the command line.</summary>
internal static class PointArgument
{
    /// <summary>Checks the text before kvctl connects.</summary>
    /// <exception cref="UsageException">It is neither a time nor a revision.</exception>
    public static void Check(string option, string text, bool takesRevision, CtlContext context)
    {
        if (HistoryPoint.OfRevision(text) is null)
            RestoreTime.Parse(text, context.Streams.Time.GetUtcNow(), context.Streams.Time.LocalTimeZone, option);
        else if (!takesRevision) throw new UsageException($"{option} needs a time here, because a revision belongs to one key");
    }

    /// <summary>
    /// Parses a revision, an age or a time. An age counts back from the cluster's clock, which dates the changes. A
    /// time is interpreted by this host's clock.
    /// </summary>
    /// <param name="name">A key or a prefix that the user may read.</param>
    /// <exception cref="UsageException">The time is in the future.</exception>
    public static async Task<HistoryPoint> OfAsync(string option, string text, KvClient client, byte[] name, CtlContext context)
    {
        if (HistoryPoint.OfRevision(text) is { } revision) return revision;
        var nowMs = (await (await client.HistoryReaderAsync(context.Interrupted)).PoliciesAsync(name)).ClockMs;
        var hostMs = context.Streams.Time.GetUtcNow().ToUnixTimeMilliseconds();
        var skewMs = Math.Abs(hostMs - nowMs) > ClockJump.ToleranceMs ? hostMs - nowMs : 0;

        var isAge = RestoreTime.AgeMs(text.Trim()) is not null || text.Trim() is "now" or RestoreTime.Latest;
        var timeMs = RestoreTime.Read(option, text, DateTimeOffset.FromUnixTimeMilliseconds(isAge ? nowMs : hostMs), context);
        if (!isAge && skewMs != 0)
            context.Say($"kvctl: this host's clock is {Spoken(skewMs)} {(skewMs > 0 ? "ahead of" : "behind")} the cluster's. An age needs neither");

        // The user may have read the time from either clock.
        long[] meanings = [.. new[] { timeMs, isAge ? timeMs : timeMs - skewMs }.Where(meaning => meaning <= nowMs + HistoryPoint.FutureMs)];
        return meanings.Length > 0 ? new HistoryPoint(Math.Max(1, meanings.Min())) { LatestMs = meanings.Max(), TypedMs = timeMs }
            : throw new UsageException(
                $"{option} is in the future, because it is {DocumentWriter.MomentText(nowMs)} now: check the date and the time zone");

        static string Spoken(long ms) => SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Abs(ms)));
    }
}
