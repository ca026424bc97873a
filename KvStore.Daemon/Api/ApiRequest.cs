using System.Buffers;
using System.Diagnostics;
using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Net.Http.Headers;

namespace KvStore.Daemon.Api;

/// <summary>A request as its route sees it. Input that the route does not declare is refused, so none is ignored silently.</summary>
internal sealed class ApiRequest : IDisposable
{
    private const string HowToList = "to list keys, use GET /v1/keys?prefix=PREFIX, without a slash after keys";

    /// <summary>A write that ignored one of these would do something else than the client has asked for. Only the first binds a read.</summary>
    private static readonly string[] s_bindingHeaders =
        ["If-Match", "If-None-Match", "If-Unmodified-Since", "Idempotency-Key", "Content-Encoding", "Content-Range"];

    private readonly Route _route;
    private readonly HttpExchange _exchange;
    private readonly List<(string Name, byte[] Value)> _query;
    private readonly FrameBuffer _body = new();
    private readonly long _started = Stopwatch.GetTimestamp();

    /// <param name="principal">Null on a public route.</param>
    /// <exception cref="KvException">The request does not fit the route.</exception>
    public ApiRequest(Route route, HttpExchange exchange, ApiContext node, Principal? principal)
    {
        (_route, _exchange, Node, Connection) = (route, exchange, node, exchange.Feature<ApiConnection>());
        _query = RequestTarget.ParseQuery(exchange.Query);
        RefuseUndeclared();
        if (_query.Count > 0) CheckIgnored();
        Subject = route.HasKey ? KeyOf(exchange.Path[route.Stem.Length..]) : null;
        Principal = principal ?? new Principal(Identity.Probe, Connection.Origin);
        Calls = new NodeCalls(node, Connection, Principal, Get(Parameters.Timeout) ?? NodeCalls.DefaultTimeout, exchange.Trace)
        {
            Origin = OriginOf(exchange),
        };
    }

    public ApiContext Node { get; }

    public ApiConnection Connection { get; }

    public Principal Principal { get; }

    public NodeCalls Calls { get; }

    /// <summary>Whether the client gets no body.</summary>
    public bool IsHead => _exchange.Method == "HEAD";

    /// <summary>The key in the URL. Only routes that have one may read it.</summary>
    public byte[] Key => Subject!;

    /// <summary>The key that an error names, if any.</summary>
    public byte[]? Subject { get; set; }

    /// <summary>The ETags of If-None-Match.</summary>
    public string[] KnownTags => field ??= Text(Parameters.IfNoneMatch) is { } tags ? EntityTag.TagsOf(tags) : [];

    /// <summary>Valid until the route has returned.</summary>
    public ReadOnlyMemory<byte> Body => _body.WrittenMemory;

    public long ElapsedUs => (long)Stopwatch.GetElapsedTime(_started).TotalMicroseconds;

    /// <summary>Whether Accept names <see cref="RecordColumns"/>, and ranks no form of JSON higher.</summary>
    public bool WantsColumns => QualityOf(RecordColumns.MediaType) is > 0 and var quality
        && !(QualityOf(Success.Json) > quality || QualityOf(Success.JsonLines) > quality);

    private IList<MediaTypeHeaderValue> Accepted => field ??=
        _exchange.Header("Accept") is { } accept and not "*/*"
        && MediaTypeHeaderValue.TryParseList([accept], out var ranges) ? ranges : Array.Empty<MediaTypeHeaderValue>();

    private bool IsDefaultRead => _route.Parameters.Any(parameter => parameter.Name == Parameters.Read.Name)
        && Bytes(Parameters.Read) is null && Bytes(Parameters.Wait) is null;

    /// <summary>Returns null unless the usual advice for a failure would mislead on this route.</summary>
    public string? AdviceFor(KvError code, Outcome outcome) => (code, outcome) switch
    {
        (KvError.LeaseGone, _) when _route.Method == "DELETE" => "if name and id are those of the grant, it has ended",
        (KvError.LeaseGone, _) when _route == LockRoutes.Renew => "stop the work that the lock protects",
        (KvError.NoQuorum or KvError.Unavailable or KvError.DeadlineExceeded, Outcome.None) when IsDefaultRead =>
            "try again, or accept data that may be stale with read=local (--local in kvctl)",
        (KvError.IdExpired, _) or (_, not Outcome.Unknown) => null,
        _ when !_route.Parameters.Contains(Parameters.IdempotencyKey) => "repeat the request",
        _ when Text(Parameters.IdempotencyKey) is not null => "repeat the request with the same Idempotency-Key",
        _ => null,
    };

    /// <summary>Returns null if the parameter is absent.</summary>
    public byte[]? Bytes(Parameter parameter)
    {
        foreach (var (name, value) in _query)
            if (name == parameter.Name) return value;
        return null;
    }

    /// <inheritdoc cref="Bytes"/>
    public string? Text(Parameter parameter) =>
        parameter.IsHeader ? _exchange.Header(parameter.Name) : Bytes(parameter) is { } bytes ? Encoding.UTF8.GetString(bytes) : null;

    /// <inheritdoc cref="Bytes"/>
    /// <exception cref="KvException">The value is malformed.</exception>
    public T? Get<T>(Parameter<T> parameter)
        where T : struct => Text(parameter) is not { } text ? null
        : parameter.Convert(text) ?? throw Malformed(parameter, parameter.Expected, text);

    /// <summary>
    /// Whether Accept ranks JSON above a media type. Many libraries send "application/json, */*", a tie.
    /// </summary>
    public bool PrefersJsonTo(string type)
    {
        // A wildcard with a low quality is a default of some libraries too, and their users expect the usual type.
        var usual = QualityOf(type) ?? ((QualityOf("application/*") ?? QualityOf("*/*")) > 0 ? 1 : 0);
        return QualityOf(Success.Json) > usual;
    }

    /// <summary>Turns JSON lines into an array, if the client prefers that.</summary>
    public async ValueTask<HttpResponse> NegotiateAsync(HttpResponse response)
    {
        if (response.ContentType is not (Success.JsonLines or Success.DeltaLines) || !PrefersJsonTo(Success.JsonLines))
            return response;
        await Calls.LeaveLoopForAsync(response.Body.Length);
        byte[] array = [(byte)'[', .. response.Body.Span.TrimEnd((byte)'\n'), (byte)']'];
        array.AsSpan().Replace((byte)'\n', (byte)',');
        return response with { ContentType = Success.Json + response.ContentType[Success.JsonLines.Length..], Body = array };
    }

    /// <summary>Passes the updates of a watch without values to a function, until that returns false or the token is cancelled.</summary>
    /// <param name="stop">Must be linked to <see cref="ApiConnection.Closing"/>.</param>
    /// <exception cref="KvException">The watch is stale, or the connection ends.</exception>
    public async Task FollowAsync(byte[] prefix, WatchOptions options, Func<WatchUpdate, Task<bool>> take, CancellationToken stop)
    {
        try
        {
            await foreach (var update in Calls.WatchAsync(prefix, options, stop))
            {
                // Tick notices this only once a second. Meanwhile a client that has left could get a lock.
                if (Connection.HasEnded) throw ApiErrors.Closing();
                if (update.StaleReason is { } reason) throw ApiErrors.StaleWatch(reason);
                if (!await take(update)) return;
            }
        }
        catch (OperationCanceledException)
        {
            if (Connection.Closing.IsCancellationRequested) throw ApiErrors.Closing();
        }
    }

    /// <summary>A body of known length is refused, or gets its memory, before the client is asked to send it.</summary>
    /// <exception cref="KvException">The body is too large, or does not arrive.</exception>
    public async ValueTask ReadBodyAsync()
    {
        if (!_exchange.HasBody) return;
        var (reader, reserved) = (_exchange.Body, Reserve(_exchange.ContentLength ?? 0, 0));
        try
        {
            for (var isComplete = false; !isComplete;)
            {
                var read = await reader.ReadAsync();
                try
                {
                    reserved = Reserve(_body.Length + read.Buffer.Length, reserved);
                    foreach (var segment in read.Buffer) _body.Write(segment.Span);
                    isComplete = read.IsCompleted;
                }
                finally
                {
                    reader.AdvanceTo(read.Buffer.End);
                }
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            throw ApiErrors.Invalid($"the body is incomplete: {e.Message}");
        }

        await Calls.LeaveLoopForAsync(_body.Length);
    }

    public void Dispose() => _body.Dispose();

    private static WriteOrigin OriginOf(HttpExchange exchange)
    {
        if (exchange.Header("Kvd-Change")?.Split(' ', 2) is not { } parts)
            return exchange.Header("Kvd-Manual") == "true" ? WriteOrigin.Manual() : WriteOrigin.Program;
        var (stamp, message) = (ChangeStamp.Parse(parts[0]), parts.ElementAtOrDefault(1) ?? "");
        if (stamp is not null && Encoding.UTF8.GetByteCount(message) <= Author.MaxMessageBytes)
            return WriteOrigin.Manual(message) with { Stamp = stamp };
        throw ApiErrors.Invalid(
            $"Kvd-Change must be ID:KEYS, and may go on with a space and a message of up to {Author.MaxMessageBytes} bytes",
            $"ID is {ChangeStamp.ExpectedId}, and KEYS the number of keys of all its requests, from 1 to {ChangeStamp.MaxKeys}");
    }

    /// <summary>Returns null if Accept does not name the media type.</summary>
    private double? QualityOf(string type) => Accepted
        .Where(range => range.MediaType.Equals(type, StringComparison.OrdinalIgnoreCase))
        .Max(range => (double?)(range.Quality ?? 1));

    /// <summary>Makes room for a body of so many bytes, and returns the size of that room.</summary>
    private long Reserve(long bytes, long reserved)
    {
        if (bytes <= reserved) return reserved;
        if (_route.MaxBodyBytes == 0) throw ApiErrors.Invalid("this route takes no body", "pass parameters in the query of the URL");
        if (bytes > _route.MaxBodyBytes) throw new KvException(KvError.TooLarge, $"the body of this route has at most {_route.MaxBodyBytes} bytes");
        bytes = Math.Clamp(2 * reserved, bytes, _route.MaxBodyBytes);
        if (!Connection.Reservation.TryAdd(bytes - reserved)) throw ApiErrors.NoMemory();
        _ = _body.GetSpan((int)bytes - _body.Length);
        return bytes;
    }

    private void RefuseUndeclared()
    {
        for (var i = 0; i < _query.Count; i++)
        {
            var name = _query[i].Name;
            if (!Declares(name, isHeader: false))
                throw ApiErrors.Invalid($"this route has no parameter '{ApiErrors.Shown(name)}'", AdviceFor(name));
            if (_query.FindIndex(parameter => parameter.Name == name) < i) throw ApiErrors.Invalid($"the parameter {name} appears twice");
        }

        if (_exchange.Header("Transfer-Encoding") is { } coding && !coding.Equals("chunked", StringComparison.OrdinalIgnoreCase))
            throw ApiErrors.Invalid("the only Transfer-Encoding is chunked");
        foreach (var name in s_bindingHeaders.AsSpan(_route.Method == "GET" ? ..1 : ..))
            if (_exchange.Header(name) is not null && !Declares(name, isHeader: true)) throw ApiErrors.Invalid($"this route takes no {name} header");
    }

    private void CheckIgnored()
    {
        foreach (var parameter in _route.Parameters)
        {
            if (parameter.IsIgnored && Text(parameter) is { } text && !parameter.Words.Contains(text))
                throw Malformed(parameter, string.Join(" or ", parameter.Words), text);
        }
    }

    private static KvException Malformed(Parameter parameter, string expected, string text) =>
        ApiErrors.Invalid($"{parameter.Name} must be {expected}, not '{ApiErrors.Shown(text)}'");

    private bool Declares(string name, bool isHeader) =>
        Array.Exists(_route.Parameters, parameter => parameter.IsHeader == isHeader && parameter.Name == name);

    private string AdviceFor(string unknown)
    {
        if (_route == GetRoute.Route && unknown == Parameters.Prefix.Name) return HowToList;
        if (_route == ListRoute.Route && unknown == Parameters.Key.Name) return ApiErrors.WhereTheKeyGoes(_route.Path);
        var useful = _route.Parameters.Where(parameter => !parameter.IsHeader && !parameter.IsIgnored);
        var names = string.Join(", ", useful.Select(parameter => parameter.Name));
        return $"it takes {(names.Length == 0 ? "none" : names)}{(_route.HasKey ? ". Write a question mark in a key as %3F" : "")}";
    }

    private byte[] KeyOf(ReadOnlySpan<char> encoded)
    {
        var inQuery = Bytes(Parameters.Key);
        if (inQuery is not null && !encoded.IsEmpty) throw ApiErrors.Invalid("the URL has a key in its path, and another in its query");
        var key = inQuery ?? RequestTarget.Decode(encoded, isForm: false);
        if (key.Length == 0)
        {
            var advice = _route == GetRoute.Route ? HowToList : ApiErrors.WhereTheKeyGoes(_route.Stem[..^1]);
            throw ApiErrors.Invalid($"the URL has no key after {_route.Stem}", advice);
        }

        Require.Key(key, Outcome.None);
        return key;
    }
}
