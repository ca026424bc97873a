using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>The result of one read of a key or of a page.</summary>
/// <param name="ExpiresAtMs">When it changes by itself. Null = never.</param>
/// <param name="Render">Null if the client has this reading already.</param>
internal readonly record struct Reading(string Tag, ulong? ExpiresAtMs = null, Func<ValueTask<HttpResponse>>? Render = null);

/// <summary>A read that honours If-Match and If-None-Match, and can wait until its ETag changes.</summary>
/// <remarks>
/// A key is watched without its value, and read only when its revision differs. A page has a watch without a copy, and is read again after each update. The
/// first update comes when all primaries report changes, so a change after any read causes another read. These are quorum reads, because a lagging replica
/// could hide the change, and no further update would come.
/// </remarks>
internal sealed class ConditionalRead(ApiRequest request, byte[] prefix, bool isKey, Func<ReadConsistency, ValueTask<Reading>> read)
{
    /// <summary>The clocks of this node and the primary may differ, so a record may outlive its expiry for a moment.</summary>
    private const long ShortestSleepMs = 50;

    /// <summary>
    /// A page may stay the same while its prefix changes all the time. Reading it then takes about a tenth of the time.
    /// </summary>
    private const int PauseFactor = 9;

    /// <summary>A read may have taken long only because it waited for an election.</summary>
    private const long LongestPauseMs = 500;

    private readonly string? _known = request.Text(Parameters.IfNoneMatch);

    /// <summary>
    /// A cheaper read, which comes first if the client may have the reading already. Its <see cref="Reading.Render"/> is null if it has only found the tag.
    /// </summary>
    public Func<ReadConsistency, ValueTask<Reading>>? Peek { get; init; }

    public async ValueTask<HttpResponse> RespondAsync()
    {
        var (consistency, wait) = (request.Get(Parameters.Read), request.Get(Parameters.Wait));
        if (wait is not null && consistency is not (null or ReadConsistency.Quorum))
            throw ApiErrors.Invalid("a request that waits reads with a quorum", "leave out the parameter read");
        var untilMs = Environment.TickCount64 + (long)(wait?.TotalMilliseconds ?? 0);
        var waits = _known is not null && wait > TimeSpan.Zero;
        var reading = waits && isKey ? await WatchKeyAsync(untilMs) : await ReadAsync(wait is null ? consistency : ReadConsistency.Quorum, Peek);
        while (waits && !isKey && reading.Render is null && Environment.TickCount64 < untilMs) reading = await WatchPageAsync(reading, untilMs);

        // The watch may have been pausing, or without its primary, when the time ran out.
        if (waits && reading.Render is null) reading = await ReadAsync(ReadConsistency.Quorum, Peek);
        RequireMatch(reading.Tag);
        return reading.Render is { } render ? await render() : new HttpResponse(304, "", default) { Headers = [EntityTag.Header(reading.Tag)] };
    }

    /// <summary>An absent key gets 404 whatever the condition (RFC 9110, section 13.2.1).</summary>
    private void RequireMatch(string tag)
    {
        if (request.Text(Parameters.IfMatch) is not { } wanted || tag == EntityTag.Absent) return;
        if (EntityTag.IsIn(tag, wanted, orVersion: true)) return;
        throw new KvException(KvError.ConditionFailed, $"the ETag is {tag}") { Advice = "read without If-Match" };
    }

    private bool IsKnown(string tag) => _known is not null && EntityTag.IsIn(tag, _known);

    /// <summary>Drops the records if the client has them, so that a request holds no memory while it waits.</summary>
    private async ValueTask<Reading> ReadAsync(ReadConsistency? consistency, Func<ReadConsistency, ValueTask<Reading>>? peek = null)
    {
        var reading = await (peek ?? read)(consistency ?? ReadConsistency.Local);

        // The record may change between the two reads. So the second decides alone, with its own tag.
        if (reading.Render is null && !IsKnown(reading.Tag)) reading = await read(consistency ?? ReadConsistency.Local);
        if (!IsKnown(reading.Tag)) return reading;
        request.Connection.Reservation.ReleaseAll();
        return reading with { Render = null };
    }

    private async Task<Reading> WatchKeyAsync(long untilMs)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(request.Connection.Closing);
        Reading reading = default;
        await request.FollowAsync(prefix, new WatchOptions { IsKey = true }, async update =>
        {
            var tag = update.Records.TryGetValue(prefix, out var record) ? record.Revision.ToString() : EntityTag.Absent;
            reading = IsKnown(tag) ? new Reading(tag) : await ReadAsync(ReadConsistency.Quorum);
            stop.CancelAfter(SleepOf(default, untilMs));
            return reading.Render is null;
        }, stop.Token);
        return reading;
    }

    /// <summary>Returns the last reading: when it has changed, when one of its records expires, or when the wait is over.</summary>
    private async Task<Reading> WatchPageAsync(Reading reading, long untilMs)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(request.Connection.Closing);
        stop.CancelAfter(SleepOf(default, untilMs));
        var isFirst = true;
        await request.FollowAsync(prefix, new WatchOptions { IsSignal = true }, async _ =>
        {
            var startedMs = Environment.TickCount64;
            reading = await ReadAsync(ReadConsistency.Quorum);
            if (reading.Render is not null) return false;
            stop.CancelAfter(SleepOf(reading, untilMs));
            var pauseMs = Math.Min(LongestPauseMs, PauseFactor * (Environment.TickCount64 - startedMs + 1));
            if (!isFirst) await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), stop.Token);
            isFirst = false;
            return true;
        }, stop.Token);
        return reading;
    }

    private TimeSpan SleepOf(in Reading reading, long untilMs)
    {
        var expiresInMs = reading.ExpiresAtMs is { } atMs ? Math.Max(ShortestSleepMs, (long)atMs - (long)request.Node.TimeMs) : long.MaxValue;
        return TimeSpan.FromMilliseconds(Math.Max(0, Math.Min(expiresInMs, untilMs - Environment.TickCount64)));
    }
}
