using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>The result of one read of a key or of a page.</summary>
/// <param name="ExpiresAtMs">When it changes by itself. Null = never.</param>
/// <param name="RenderedBytes">About how many bytes <paramref name="Render"/> produces.</param>
internal readonly record struct Reading(string Tag, ulong? ExpiresAtMs, long RenderedBytes, Func<HttpResponse> Render);

/// <summary>A read that honours If-None-Match, and can wait until its ETag changes.</summary>
/// <remarks>
/// It begins a watch without a copy, and reads again after each of its updates. The first update comes when all primaries report changes, so a change after
/// any read causes another read. These are quorum reads, because a lagging replica could hide the change, and no further update would come.
/// </remarks>
internal sealed class ConditionalRead(ApiRequest request, byte[] prefix, bool isKey, Func<ReadConsistency, ValueTask<Reading>> read)
{
    /// <summary>The clocks of this node and the primary may differ, so a record may outlive its expiry for a moment.</summary>
    private const long ShortestSleepMs = 50;

    /// <summary>A page may stay the same while its prefix changes all the time. Reading it then takes at most a tenth of the time.</summary>
    private const int PauseFactor = 9;

    private readonly string? _known = request.Text(Parameters.IfNoneMatch);

    public async ValueTask<HttpResponse> RespondAsync()
    {
        var (consistency, wait) = (request.Get(Parameters.Read), request.Get(Parameters.Wait));
        if (wait is not null && consistency is not (null or ReadConsistency.Quorum))
            throw ApiErrors.Invalid("a request that waits reads with a quorum", "leave out the parameter read");
        var reading = await read(consistency ?? (wait is null ? ReadConsistency.Local : ReadConsistency.Quorum));
        if (IsKnown(reading) && wait > TimeSpan.Zero)
        {
            reading = Dropped(reading);
            var untilMs = Environment.TickCount64 + (long)wait.Value.TotalMilliseconds;
            while (IsKnown(reading) && Environment.TickCount64 < untilMs) reading = await WatchAsync(reading, untilMs);
        }

        if (IsKnown(reading)) return new HttpResponse(304, "", default) { Headers = [EntityTag.Header(reading.Tag)] };
        await request.LeaveLoopForAsync(reading.RenderedBytes);
        return reading.Render();
    }

    private bool IsKnown(in Reading reading) => _known is not null && EntityTag.IsIn(reading.Tag, _known);

    /// <summary>Returns the last reading: when it has changed, when one of its records expires, or when the wait is over.</summary>
    private async Task<Reading> WatchAsync(Reading reading, long untilMs)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(request.Connection.Leaving);
        stop.CancelAfter(TimeSpan.FromMilliseconds(Math.Max(0, untilMs - Environment.TickCount64)));
        try
        {
            var isFirst = true;
            await foreach (var update in request.Calls.WatchAsync(prefix, new WatchOptions { IsKey = isKey, IsSignal = true }, stop.Token))
            {
                if (update.StaleReason is { } reason) throw new KvException(KvError.Unavailable, $"changes cannot be followed: {reason}");
                var startedMs = Environment.TickCount64;
                reading = await read(ReadConsistency.Quorum);
                if (!IsKnown(reading)) break;
                reading = Dropped(reading);
                stop.CancelAfter(SleepOf(reading, untilMs));
                if (!isFirst) await Task.Delay(TimeSpan.FromMilliseconds(PauseFactor * (Environment.TickCount64 - startedMs + 1)), stop.Token);
                isFirst = false;
            }
        }
        catch (OperationCanceledException)
        {
            if (request.Connection.Leaving.IsCancellationRequested) throw ApiErrors.Leaving();
        }

        return reading;
    }

    private TimeSpan SleepOf(in Reading reading, long untilMs)
    {
        var expiresInMs = reading.ExpiresAtMs is { } atMs ? Math.Max(ShortestSleepMs, (long)atMs - (long)request.Node.TimeMs) : long.MaxValue;
        return TimeSpan.FromMilliseconds(Math.Max(0, Math.Min(expiresInMs, untilMs - Environment.TickCount64)));
    }

    /// <summary>Returns a reading without its records, so that a request holds no memory while it waits.</summary>
    private Reading Dropped(in Reading reading)
    {
        request.Connection.Release();
        return reading with { Render = static () => throw new InvalidOperationException("the client has this reading") };
    }
}
