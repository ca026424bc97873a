using System.Buffers;
using System.Diagnostics;
using System.Text;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Api.Routes;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Api;

/// <summary>A request as its route sees it. Input that the route does not declare is refused, so none is ignored silently.</summary>
internal sealed class ApiRequest : IDisposable
{
    /// <summary>An event loop copies or renders so many bytes itself.</summary>
    private const int SmallBytes = 64 << 10;

    private static readonly TimeSpan s_defaultTimeout = TimeSpan.FromSeconds(5);

    /// <summary>A write that ignored one of these would do something else than the client has asked for.</summary>
    private static readonly string[] s_bindingHeaders =
        ["If-Match", "If-None-Match", "If-Unmodified-Since", "Idempotency-Key", "Content-Encoding", "Content-Range"];

    private readonly Route _route;
    private readonly HttpExchange _exchange;
    private readonly List<(string Name, byte[] Value)> _query;
    private readonly FrameBuffer _body = new();
    private readonly long _started = Stopwatch.GetTimestamp();

    /// <param name="principal">Null on a public route.</param>
    /// <exception cref="KvException">The request does not fit the route.</exception>
    public ApiRequest(Route route, HttpExchange exchange, ApiNode node, Principal? principal)
    {
        (_route, _exchange, Node, Connection) = (route, exchange, node, exchange.Feature<ApiConnection>());
        _query = RequestTarget.ParseQuery(exchange.Query);
        RefuseUndeclared();
        Subject = route.HasKey ? KeyOf(exchange.Path[route.Stem.Length..]) : null;
        Principal = principal ?? new Principal(Identity.Probe, Connection.Origin);
        Calls = new NodeCalls(node, Connection, Principal, Get(Parameters.Timeout) ?? s_defaultTimeout);
    }

    public ApiNode Node { get; }

    public ApiConnection Connection { get; }

    public Principal Principal { get; }

    public NodeCalls Calls { get; }

    /// <summary>The key in the URL. Only routes that have one may read it.</summary>
    public byte[] Key => Subject!;

    /// <summary>The key that an error names, if any.</summary>
    public byte[]? Subject { get; set; }

    /// <summary>Valid until the route has returned.</summary>
    public ReadOnlyMemory<byte> Body => _body.WrittenMemory;

    public long ElapsedUs => (long)Stopwatch.GetElapsedTime(_started).TotalMicroseconds;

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
        : parameter.Convert(text) ?? throw ApiErrors.Invalid($"{parameter.Name} must be {parameter.Expected}, not '{ApiErrors.Shown(text)}'");

    /// <summary>Continues on the node's worker if there are too many bytes for an event loop.</summary>
    public async ValueTask LeaveLoopForAsync(long bytes)
    {
        if (bytes > SmallBytes) await Node.Worker.SwitchTo(Connection.Host);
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

        await LeaveLoopForAsync(_body.Length);
    }

    public void Dispose() => _body.Dispose();

    /// <summary>Makes room for a body of so many bytes, and returns the size of that room.</summary>
    private long Reserve(long bytes, long reserved)
    {
        if (bytes <= reserved) return reserved;
        if (_route.MaxBodyBytes == 0) throw ApiErrors.Invalid("this route takes no body", "pass parameters in the query of the URL");
        if (bytes > _route.MaxBodyBytes) throw new KvException(KvError.TooLarge, $"the body of this route has at most {_route.MaxBodyBytes} bytes");
        bytes = Math.Clamp(2 * reserved, bytes, _route.MaxBodyBytes);
        if (!Connection.TryReserve(bytes - reserved)) throw ApiErrors.NoMemory();
        _ = _body.GetSpan((int)bytes - _body.Length);
        return bytes;
    }

    private void RefuseUndeclared()
    {
        for (var i = 0; i < _query.Count; i++)
        {
            var name = _query[i].Name;
            if (!Declares(name, isHeader: false)) throw ApiErrors.Invalid($"this route has no parameter '{ApiErrors.Shown(name)}'", Declared());
            if (_query.FindIndex(parameter => parameter.Name == name) < i) throw ApiErrors.Invalid($"the parameter {name} appears twice");
        }

        if (_route.Method == "GET") return;
        foreach (var name in s_bindingHeaders)
            if (_exchange.Header(name) is not null && !Declares(name, isHeader: true)) throw ApiErrors.Invalid($"this route takes no {name} header");
    }

    private bool Declares(string name, bool isHeader) =>
        Array.Exists(_route.Parameters, parameter => parameter.IsHeader == isHeader && parameter.Name == name);

    private string Declared()
    {
        var names = string.Join(", ", _route.Parameters.Where(parameter => !parameter.IsHeader).Select(parameter => parameter.Name));
        return $"it takes {(names.Length == 0 ? "none" : names)}{(_route.HasKey ? ". Write a question mark in a key as %3F" : "")}";
    }

    private byte[] KeyOf(ReadOnlySpan<char> encoded)
    {
        var inQuery = Bytes(Parameters.Key);
        if (inQuery is not null && !encoded.IsEmpty) throw ApiErrors.Invalid("the URL has a key in its path, and another in its query");
        var key = inQuery ?? RequestTarget.Decode(encoded, isForm: false);
        if (key.Length == 0) throw ApiErrors.Invalid($"the URL has no key after {_route.Stem}", "to list keys, use GET /v1/keys?prefix=PREFIX");
        Require.Key(key, Outcome.None);
        return key;
    }
}
