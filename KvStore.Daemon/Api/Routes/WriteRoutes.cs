using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Notation;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api.Routes;

/// <summary>The writes of one key: put, delete, add, and the changes of its expiry.</summary>
internal static class WriteRoutes
{
    private static readonly Parameter<ulong> s_expiresAt = new(
        "expires_at", "when the record expires, instead of ttl", "a time such as 2031-12-24T18:00:00Z",
        text => MomentText.TryParse(text, out var unixMs) && unixMs > 0 ? (ulong)unixMs : null);

    private static readonly Parameter<bool> s_keepTtl =
        Parameters.Flag("keep_ttl", "keep the record's expiry and lease; a new record has neither");

    private static readonly Parameter<long> s_by = new("by", "the amount; default 1", Amounts.Expected, Amounts.Parse) { Type = "integer" };
    private static readonly Parameter<long> s_min = s_by with { Name = "min", Meaning = "412 if the sum would be below it" };
    private static readonly Parameter<long> s_max = s_by with { Name = "max", Meaning = "412 if the sum would be above it" };

    private static readonly Parameter[] s_common =
    [
        ConditionalWrite.IfMatch, ConditionalWrite.IfNoneMatch, Parameters.IdempotencyKey, Parameters.Key,
        Parameters.Timeout,
    ];

    private static readonly Parameter[] s_ofGet = [Parameters.Read.AsIgnored(), Parameters.IsJson.AsIgnored()];

    public static Success[] Applied { get; } = [new(200, "the write was applied", (Success.Json, [WriteDocument.Schema]))];

    private static Success[] Stored => [Applied[0] with { Headers = [("ETag", "the record's new revision")] }];

    public static Route Put { get; } = new(
        "PUT", "/v1/keys/{key}", "put", "Stores a value. By default, it replaces the record's expiry and lease.",
        PutAsync)
    {
        Parameters =
        [
            Parameters.Ttl, s_expiresAt,
            Parameters.Lease with
            {
                Meaning = "attach the key to this lease; the key and the lease's name must share a {hash tag}",
            },
            s_keepTtl, Parameters.Write, .. s_common, .. s_ofGet,
        ],
        Body = (Success.Bytes, "the value, at most 16 MiB"),
        MaxBodyBytes = Limits.ValueBytes,
        Successes = Stored,
    };

    public static Route Delete { get; } = new(
        "DELETE", "/v1/keys/{key}", "delete", "Deletes a key. An absent key is no error.",
        request => ConditionalWrite.ApplyAsync(request, new WriteOperation(WriteKind.Delete, request.Key)))
    {
        Parameters = [Parameters.Write, .. s_common, .. s_ofGet],
        Successes = Applied,
    };

    public static Route Add { get; } = new(
        "POST", "/v1/add/{key}", "add", "Adds to a counter, and returns the sum. An absent key counts as 0.",
        request => ConditionalWrite.ApplyAsync(
            request, WriteOperation.AddWithin(request.Key, request.Get(s_by) ?? 1, request.Get(s_min), request.Get(s_max)) with { TtlMs = TtlMsOf(request) }))
    {
        Parameters = [s_by, s_min, s_max, Parameters.Ttl with { Meaning = "the time until the counter expires, if this request creates it" }, .. s_common],
        Successes = Stored,
    };

    public static Route Expire { get; } = new(
        "PUT", "/v1/expiry/{key}", "expire", "Changes only the expiry of a record. An absent key gets 404.",
        ExpireAsync)
    {
        Parameters = [Parameters.Ttl, s_expiresAt, .. s_common],
        Successes = Stored,
    };

    public static Route Persist { get; } = new(
        "DELETE", "/v1/expiry/{key}", "persist", "Removes the expiry of a record. An absent key gets 404.",
        request => ConditionalWrite.ApplyAsync(request, WriteOperation.Persist(request.Key)))
    {
        Parameters = s_common,
        Successes = Stored,
    };

    /// <summary>Sends operations that take effect together, and responds with the result of the first.</summary>
    public static async ValueTask<HttpResponse> ApplyAsync(ApiRequest request, params WriteOperation[] operations)
    {
        var (kind, id) = (operations[0].Kind, request.Get(Parameters.IdempotencyKey) ?? default);
        var result = (await request.Calls.WriteAsync(operations, request.Get(Parameters.Write) ?? WriteMode.Strong, id))[0];
        using var document = WriteDocument.Json(request.Key, kind, result, request.Node.Names, request.ElapsedUs, id);
        var stores = kind is WriteKind.Put or WriteKind.Add or WriteKind.Expire;
        return HttpResponse.Json(document.Finish()) with
        {
            Headers = stores ? [EntityTag.Header(result.Revision)] : [],
        };
    }

    private static ValueTask<HttpResponse> ExpireAsync(ApiRequest request)
    {
        var (ttlMs, expiresAtMs) = (TtlMsOf(request), request.Get(s_expiresAt) ?? 0);
        if ((ttlMs == 0) == (expiresAtMs == 0))
            throw ApiErrors.Invalid("this route needs either ttl or expires_at", "DELETE removes the expiry");
        var change = new WriteOperation(WriteKind.Expire, request.Key, TtlMs: ttlMs) { ExpiresAtMs = expiresAtMs };
        return ConditionalWrite.ApplyAsync(request, change);
    }

    private static async ValueTask<HttpResponse> PutAsync(ApiRequest request)
    {
        var (ttlMs, expiresAtMs, lease) = (TtlMsOf(request), request.Get(s_expiresAt) ?? 0, request.Get(Parameters.Lease) ?? 0);
        if ((ttlMs, expiresAtMs, lease) is not ((0, 0, _) or (0, _, 0) or (_, 0, 0)))
            throw ApiErrors.Invalid("a put takes only one of ttl, expires_at and lease");
        var put = new WriteOperation(WriteKind.Put, request.Key, request.Body, ttlMs)
        {
            KeepsTtl = request.Get(s_keepTtl) ?? false,
        };
        try
        {
            return await ConditionalWrite.ApplyAsync(request, put with { ExpiresAtMs = expiresAtMs, Lease = lease });
        }
        catch (KvException failure) when (failure.Code == KvError.LeaseGone)
        {
            throw await request.Node.MisplacedLeases.ExplainAsync(request, lease) ?? failure;
        }
    }

    private static ulong TtlMsOf(ApiRequest request) => (ulong)(request.Get(Parameters.Ttl)?.TotalMilliseconds ?? 0);
}
