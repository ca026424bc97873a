using System.Globalization;
using System.Text.Json;
using System.Text.Unicode;
using KvStore.Daemon.Api.Waits;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api.Routes;

/// <summary>Reads one key.</summary>
internal static class GetRoute
{
    public static Route Route { get; } = new("GET", "/v1/keys/{key}", "get", "Reads a key, or waits until it changes.", ServeAsync)
    {
        Parameters =
        [
            Parameters.Read, Parameters.IsJson, Parameters.Wait, Parameters.IfNoneMatch, Parameters.IfMatch,
            Parameters.Key, Parameters.Timeout, Parameters.Write.AsIgnored(),
        ],
        Successes =
        [
            new(200, "the record", (Success.Json, [ReadDocument.Schema]), (Success.Bytes, []))
            {
                Headers =
                [
                    ("ETag", "the record's revision; \"absent\" in a 404"), ("Kvd-Achieved", "the consistency of the read"),
                    ("Kvd-Staleness-Ms", "an upper bound on its staleness, if there is one"), ("Kvd-Expires-At", "when the record expires, if it does"),
                    ("Kvd-Lease", "the record's lease, if it has one"),
                ],
            },
            new(304, "the ETag is that of If-None-Match"),
        ],
    };

    private static ValueTask<HttpResponse> ServeAsync(ApiRequest request)
    {
        // A malformed format is refused before the read.
        _ = request.Get(Parameters.IsJson);
        return new ConditionalRead(
            request, consistency => ReadAsync(request, consistency, sizeOnly: !NeedsValue(request)),
            () => new SharedKey(request.Key))
        {
            Peek = MayHaveValue(request) ? consistency => ReadAsync(request, consistency, sizeOnly: true) : null,
        }.RespondAsync();
    }

    /// <summary>A client that knows the key only as absent needs any value that there is.</summary>
    private static bool MayHaveValue(ApiRequest request) => request.Text(Parameters.IfNoneMatch) is { } known && EntityTag.Unquoted(known) != EntityTag.Absent;

    private static bool NeedsValue(ApiRequest request) => !request.IsHead || WantsRawJson(request);

    /// <summary>Prometheus asks in this way, and refuses any other media type.</summary>
    private static bool WantsRawJson(ApiRequest request) =>
        request.Get(Parameters.IsJson) == false && request.PrefersJsonTo(Success.Bytes);

    /// <summary>A browser neither renders nor runs these two types, because each response has nosniff.</summary>
    private static async ValueTask<string> RawTypeAsync(ApiRequest request, ReadOnlyMemory<byte> value)
    {
        if (!WantsRawJson(request)) return Success.Bytes;
        await request.Calls.LeaveLoopForAsync(value.Length);
        return IsJsonText(value.Span) ? Success.Json : Success.Bytes;
    }

    private static bool IsJsonText(ReadOnlySpan<byte> value)
    {
        try
        {
            var reader = new Utf8JsonReader(value);
            return Utf8.IsValid(value) && reader.Read() && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static async ValueTask<TaggedRead> ReadAsync(ApiRequest request, ReadConsistency consistency, bool sizeOnly)
    {
        var result = await (sizeOnly ? request.Calls.GetSizeAsync(request.Key, consistency) : request.Calls.GetAsync(request.Key, consistency));
        return ReadingOf(result, consistency, isComplete: result.OmittedBytes == 0 || !NeedsValue(request));
    }

    private static TaggedRead ReadingOf(ReadResult result, ReadConsistency consistency, bool isComplete)
    {
        var tag = EntityTag.Of(result);
        return new TaggedRead(tag, result.Found ? result.ExpiresAtMs : null, isComplete ? RenderAsync : null);

        async ValueTask<HttpResponse> RenderAsync(ApiRequest request)
        {
            var isJson = request.Get(Parameters.IsJson) ?? request.PrefersJsonTo(Success.Bytes);
            var type = isJson || !result.Found ? Success.Json : await RawTypeAsync(request, result.Value);
            if (result.Found && request.IsHead) return HeadOf(result, tag, type, isJson);
            if (isJson) await request.Calls.ReserveJsonAsync([result.Value], otherBytes: 0, copies: 1);
            var response = result.Found && !isJson
                ? new HttpResponse(200, type, result.Value)
                : DocumentOf(request, result, consistency);
            return response with { Headers = HeadersOf(result, tag) };
        }
    }

    /// <summary>The length of a JSON document depends on the bytes of the value, so it is left out (RFC 9110, section 9.3.2).</summary>
    private static HttpResponse HeadOf(in ReadResult result, string tag, string type, bool isJson)
    {
        var length = isJson ? null : $"{result.OmittedBytes + result.Value.Length}";
        return new(200, type, default)
        {
            IsBodyOmitted = true,
            Headers = [.. HeadersOf(result, tag), ("Content-Length", length)],
        };
    }

    private static HttpResponse DocumentOf(ApiRequest request, in ReadResult result, ReadConsistency consistency)
    {
        if (!result.Found)
        {
            var absent = new KvException(KvError.NotFound, "the key does not exist");
            return ApiErrors.Response(absent, false, request.Node.Names, request);
        }

        using var document = ReadDocument.Json(request.Key, result, consistency, request.Node.Names, request.ElapsedUs);
        return HttpResponse.Json(document.Finish());
    }

    private static (string, string?)[] HeadersOf(in ReadResult result, string tag) =>
    [
        EntityTag.Header(tag), ("Kvd-Achieved", result.Achieved.Name()), ("Kvd-Staleness-Ms", result.StalenessMs?.ToString(CultureInfo.InvariantCulture)),
        ("Kvd-Expires-At", result is { Found: true, ExpiresAtMs: { } atMs } ? DocumentWriter.MomentText((long)atMs) : null),
        ("Kvd-Lease", result is { Found: true, Lease: not 0 } ? $"{result.Lease:x16}" : null),
    ];

    /// <summary>
    /// Waits share only a small value. Each reads a larger one itself when it has changed, as its host's memory allows.
    /// </summary>
    private sealed class SharedKey(byte[] key) : ISharedQuery
    {
        private const int SmallBytes = 4 << 10;

        private bool _isSmall;

        public QueryId Id => new(key, IsKey: true, Options: "");

        public long RetainedBytes => 0;

        public async ValueTask<TaggedRead> ReadAsync(NodeCalls calls)
        {
            const ReadConsistency quorum = ReadConsistency.Quorum;
            var result = await (_isSmall ? calls.GetAsync(key, quorum) : calls.GetSizeAsync(key, quorum));
            _isSmall = result.OmittedBytes + result.Value.Length <= SmallBytes;
            return ReadingOf(result, quorum, isComplete: _isSmall && result.OmittedBytes == 0);
        }

        public void Forget() => _isSmall = false;
    }
}
