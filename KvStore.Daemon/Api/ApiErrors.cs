using KvStore.Core.Node.Runtime;
using KvStore.Daemon.Input;
using KvStore.Daemon.Listeners.Http;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Api;

/// <summary>Turns failures into responses. The body is always kvctl's error document.</summary>
internal static class ApiErrors
{
    /// <summary>Every status of a failure, with its meaning.</summary>
    public static readonly (int Status, string Meaning)[] Statuses =
    [
        (400, "the request is malformed, or has a parameter, header or body that the route does not take"),
        (401, "the token is missing, invalid, or was sent without TLS from another host"),
        (403, "the token does not allow the request, or a web page of another origin has sent it"),
        (404, "the key or the route does not exist"),
        (405, "the route has no such method"),
        (409, "the lease is gone, or its hash tag differs from the key's. Or a counter is not a number. "
            + "Or the idempotency key belongs to another request, or has expired with an unknown outcome"),
        (412, "the condition does not hold, or the lock is held by another client"),
        (413, "the request exceeds a limit"),
        (421, "the node does not know the name in the Host header, and the request has no token"),
        (429, "the node is overloaded; nothing was applied"),
        (500, "a defect in kvd"),
        (503, "there is no primary or no quorum, or the node is starting or stopping; nothing was applied"),
        (504, "the outcome of the write is unknown: it may have been applied, or may still be"),
        (507, "the disk is full; nothing was applied"),
    ];

    public static KvException Invalid(string message, string advice = "") => new(KvError.InvalidRequest, message) { Advice = advice };

    public static KvException NoMemory() => new(KvError.Overloaded, OverloadCause.NoMemory);

    public static KvException NoSlot() => new(KvError.Overloaded, "this node has as many clients as network.max_connections allows");

    public static KvException Closing() => new(KvError.ShuttingDown, "the node has cancelled the wait, because the connection is closing");

    public static KvException StaleWatch(string reason) => new(KvError.Unavailable, $"the watch is stale: {reason}");

    public static string WhereTheKeyGoes(string path) => $"the key follows a slash: {path}/KEY, or {path}/?key=KEY";

    /// <summary>Text of the request, as a message repeats it.</summary>
    public static string Shown(string text) => JsonFields.Shown(text);

    /// <summary>A failure that the node has not reported with an outcome has happened before anything was sent.</summary>
    /// <param name="status">0 means the one that belongs to the error.</param>
    public static HttpResponse Response(
        KvException failure, bool isWrite, NodeNames names, ApiRequest? request, int status = 0)
    {
        var error = ForHttp(RequestError.Of(failure, failure.Outcome), request);
        error = error with { Outcome = !isWrite ? Outcome.None : error.Outcome == Outcome.None ? Outcome.NotApplied : error.Outcome };
        if (status == 0) status = StatusOf(error);
        using var document = ErrorDocument.Json(request?.Subject, error, requested: null, names);
        return HttpResponse.Json(document.Finish()) with
        {
            Status = status,
            Headers = [("WWW-Authenticate", status == 401 ? "Bearer realm=\"kvd\"" : null), ("Retry-After", status is 429 or 503 ? "1" : null)],
        };
    }

    /// <summary>Adds the advice for clients of the HTTP API.</summary>
    public static RequestError ForHttp(RequestError error, ApiRequest? request) => error switch
    {
        _ when request?.AdviceFor(error.Code, error.Outcome) is { } advice => error with { Advice = advice },
        { Code: KvError.IdExpired } => error with { Advice = "read the key to learn whether an earlier attempt was applied, and use a later TIME" },
        { Outcome: Outcome.Unknown } => error with
        {
            Advice = "the write may still take effect: read the key with read=quorum before you repeat it. "
                + "A write that has an Idempotency-Key from its first attempt is safe to repeat",
        },
        { Code: KvError.NotInitialized } => error with
        {
            Advice = "ask another node. 'sudo kvctl cluster status' on this node's host says how it gets a cluster",
        },
        { Code: KvError.DeadlineExceeded } => error with { Advice = "try again, or with a longer timeout parameter" },
        { Advice: "" } => error with { Advice = error.Code.Advice() },
        _ => error,
    };

    private static int StatusOf(RequestError error) => error.Code switch
    {
        KvError.IdExpired => 409,
        _ when error.Outcome == Outcome.Unknown => 504,
        KvError.InvalidRequest => 400,
        KvError.Unauthorized => 403,
        KvError.NotFound => 404,
        KvError.LeaseGone or KvError.NotANumber or KvError.IdReused => 409,
        KvError.ConditionFailed => 412,
        KvError.TooLarge => 413,
        KvError.Overloaded => 429,
        KvError.Internal => 500,
        KvError.DiskFull => 507,
        _ => 503,
    };
}
