using KvStore.Daemon.Api.Waits;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>The result of one read of a key or of a page.</summary>
/// <param name="ExpiresAtMs">When it changes by itself. Null = never.</param>
/// <param name="Render">Null if the read has only found the tag.</param>
internal readonly record struct TaggedRead(
    string Tag, ulong? ExpiresAtMs = null, Func<ApiRequest, ValueTask<HttpResponse>>? Render = null);

/// <summary>A read that honours If-Match and If-None-Match, and can wait until its ETag changes.</summary>
/// <param name="read">The request's own read.</param>
/// <param name="share">Describes the read that it shares with other requests while it waits.</param>
internal sealed class ConditionalRead(
    ApiRequest request, Func<ReadConsistency, ValueTask<TaggedRead>> read, Func<ISharedQuery> share)
{
    /// <summary>A cheaper read, which comes first if the client may have the reading already.</summary>
    public Func<ReadConsistency, ValueTask<TaggedRead>>? Peek { get; init; }

    public async ValueTask<HttpResponse> RespondAsync()
    {
        var (consistency, wait) = (request.Get(Parameters.Read), request.Get(Parameters.Wait));
        if (wait is not null && consistency is not (null or ReadConsistency.Quorum))
            throw ApiErrors.Invalid("a request that waits reads with a quorum", "leave out the parameter read");

        // The request's own read reports a missing right.
        var query = request.KnownTags.Length > 0 && wait > TimeSpan.Zero ? share() : null;
        var reading = query is not null && SharedReads.TryAuthorize(request, query.Id)
            ? await WaitAsync(query, (long)wait!.Value.TotalMilliseconds)
            : await ReadAsync(consistency ?? (wait is null ? ReadConsistency.Default : ReadConsistency.Quorum));
        RequireMatch(reading.Tag);
        if (IsKnown(reading.Tag)) return new HttpResponse(304, "", default) { Headers = [EntityTag.Header(reading.Tag)] };
        return await reading.Render!(request);
    }

    /// <summary>An absent key gets 404 whatever the condition (RFC 9110, section 13.2.1).</summary>
    private void RequireMatch(string tag)
    {
        if (request.Text(Parameters.IfMatch) is not { } wanted || tag == EntityTag.Absent) return;
        if (EntityTag.IsIn(tag, EntityTag.TagsOf(wanted), orVersion: true)) return;
        throw new KvException(KvError.ConditionFailed, $"the ETag is {tag}") { Advice = "read without If-Match" };
    }

    private bool IsKnown(string tag) => EntityTag.IsIn(tag, request.KnownTags);

    private async ValueTask<TaggedRead> ReadAsync(ReadConsistency consistency)
    {
        var reading = await (Peek ?? read)(consistency);

        // The record may change between the two reads. So the second decides alone, with its own tag.
        return reading.Render is null && !IsKnown(reading.Tag) ? await read(consistency) : reading;
    }

    private async ValueTask<TaggedRead> WaitAsync(ISharedQuery query, long waitMs)
    {
        var untilMs = request.Node.NowMs + waitMs;
        while (true)
        {
            var wait = new WaitingRequest(request, Math.Max(0, untilMs - request.Node.NowMs));
            var (tag, response) = await request.Node.SharedReads.WaitAsync(wait, query);
            if (response is not null) return new TaggedRead(tag, Render: _ => new(response));
            if (IsKnown(tag)) return new TaggedRead(tag);

            // The key may be absent again by now.
            var own = await read(ReadConsistency.Quorum);
            if (!IsKnown(own.Tag) || request.Node.NowMs >= untilMs) return own;
            request.Connection.Reservation.ReleaseAll();
            query = share();
        }
    }
}
