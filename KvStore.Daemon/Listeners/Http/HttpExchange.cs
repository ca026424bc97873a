using System.IO.Pipelines;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>One request, and the means to answer it.</summary>
internal sealed class HttpExchange(IFeatureCollection features)
{
    /// <summary>A body leaves in parts of this size, so that no second copy of it waits for a slow client.</summary>
    private const int PartBytes = 64 << 10;

    /// <summary>A page may load only this server's files, and may not parse a string as HTML.</summary>
    private const string Policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; "
        + "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

    private readonly IHttpRequestFeature _request = features.GetRequiredFeature<IHttpRequestFeature>();

    public string Method => _request.Method;

    public bool IsHttp2 => HttpProtocol.IsHttp2(_request.Protocol);

    /// <summary>The path as it was sent. Kestrel's own is decoded and normalised, which would change keys.</summary>
    public ReadOnlySpan<char> Path
    {
        get
        {
            var path = _request.RawTarget.AsSpan(0, _request.RawTarget.Length - _request.QueryString.Length);
            if (path is ['/', ..] || path.IndexOf("://") is not (>= 0 and var scheme)) return path;
            return path[(scheme + 3)..].IndexOf('/') is >= 0 and var slash ? path[(scheme + 3 + slash)..] : "/";
        }
    }

    /// <summary>The query as it was sent, without its question mark.</summary>
    public ReadOnlySpan<char> Query => _request.QueryString is ['?', ..] query ? query.AsSpan(1) : default;

    /// <summary>"host" or "host:port". Empty if the request names none.</summary>
    public string Authority => _request.Headers.Host.ToString();

    /// <summary>Null if the body is chunked, or if there is none.</summary>
    public long? ContentLength => _request.Headers.ContentLength;

    public bool HasBody => features.GetRequiredFeature<IHttpRequestBodyDetectionFeature>().CanHaveBody;

    public PipeReader Body => features.GetRequiredFeature<IRequestBodyPipeFeature>().Reader;

    public HttpConnection Connection => Feature<HttpConnection>();

    /// <summary>Returns what the listener has attached to the connection.</summary>
    public T Feature<T>()
        where T : notnull => features.GetRequiredFeature<T>();

    /// <summary>Returns null if the field is absent. Repeated fields are joined with commas.</summary>
    public string? Header(string name) => _request.Headers[name];

    /// <summary>The caller's W3C trace context, if it has sent one.</summary>
    public TraceContext Trace => TraceContext.Parse(_request.Headers.TraceParent);

    /// <summary>Returns the first value of a field that a client may repeat, or null.</summary>
    public string? FirstOf(string name) => Header(name)?.Split(',', 2)[0];

    /// <summary>Returns when the socket has taken the response, or the client has left.</summary>
    /// <param name="isLast">Whether the connection closes afterwards.</param>
    /// <param name="betweenParts">Lets other connections have the thread during a large body.</param>
    public async ValueTask SendAsync(HttpResponse response, bool isLast, Func<Task>? betweenParts = null)
    {
        WriteHead(response, isLast);
        var body = features.GetRequiredFeature<IHttpResponseBodyFeature>();
        var rest = HttpMethods.IsHead(Method) ? default : response.Body;
        if (rest.IsEmpty) await body.Writer.FlushAsync();
        while (!rest.IsEmpty)
        {
            var part = rest[..Math.Min(rest.Length, PartBytes)];
            rest = rest[part.Length..];
            if ((await body.Writer.WriteAsync(part)).IsCompleted)
            {
                features.GetRequiredFeature<IHttpRequestLifetimeFeature>().Abort();
                return;
            }

            if (!rest.IsEmpty && betweenParts is not null) await betweenParts();
        }
    }

    private void WriteHead(HttpResponse response, bool isLast)
    {
        var head = features.GetRequiredFeature<IHttpResponseFeature>();
        var fields = head.Headers;
        head.StatusCode = response.Status;
        if (response.Status != StatusCodes.Status304NotModified)
            (fields.ContentType, fields.ContentLength) = (response.ContentType, response.IsBodyOmitted ? null : response.Body.Length);
        (fields.CacheControl, fields.XContentTypeOptions) = ("no-store, no-transform", "nosniff");
        if (response.ContentType.StartsWith("text/html", StringComparison.Ordinal)) fields.ContentSecurityPolicy = Policy;
        if (isLast) fields.Connection = "close";
        foreach (var (name, value) in response.Headers)
            if (value is not null) fields.Append(name, value);
    }
}
