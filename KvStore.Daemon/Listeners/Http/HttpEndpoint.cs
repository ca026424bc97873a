using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// A small HTTP/1.1 server for GET, HEAD and OPTIONS of a few fixed paths, with one request per connection. A client that sends slowly, too much or garbage
/// holds one of <see cref="MaxConnections"/> slots for at most <see cref="ExchangeTimeout"/>. When all slots are taken, the oldest connection is evicted, so
/// that health probes are still served.
/// </summary>
public sealed class HttpEndpoint : IAsyncDisposable
{
    public const int MaxConnections = 64;

    /// <summary>The most bytes of a request line and its header fields. A longer head gets status 431.</summary>
    public const int MaxHeadBytes = 8192;

    private readonly IReadOnlyDictionary<string, Func<HttpResponse>> _routes;
    private readonly HostCheck _hosts;
    private readonly ILogger _log;
    private readonly TimeSpan _exchangeTimeout;
    private readonly Socket _listener;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Connection> _connections = [];
    private readonly Task _accepting;

    private HttpEndpoint(Socket listener, IReadOnlyDictionary<string, Func<HttpResponse>> routes, HostCheck hosts, ILogger log, TimeSpan exchangeTimeout)
    {
        (_listener, _routes, _hosts, _log, _exchangeTimeout) = (listener, routes, hosts, log, exchangeTimeout);
        _accepting = AcceptLoop.RunAsync(listener, Accepted, log, _stop.Token);
    }

    /// <summary>The time limit from accept to the last byte of the response.</summary>
    public static TimeSpan ExchangeTimeout { get; } = TimeSpan.FromSeconds(5);

    /// <summary>The bound address, with the port that the system chose if 0 was asked for.</summary>
    public IPEndPoint Address => (IPEndPoint)_listener.LocalEndPoint!;

    /// <summary>The number of open connections.</summary>
    public int Connections
    {
        get
        {
            lock (_connections) return _connections.Count;
        }
    }

    /// <summary>
    /// Binds and listens before it returns. A route's function runs on a pool thread, once per request, possibly several at the same time;
    /// if it throws, the answer is 500. Throws <see cref="SocketException"/> when the address cannot be bound.
    /// </summary>
    public static HttpEndpoint Start(
        IPEndPoint address, IReadOnlyDictionary<string, Func<HttpResponse>> routes, ILogger log, TimeSpan? exchangeTimeout = null,
        HostCheck? hosts = null) =>
        new(Binding.Open(address, MaxConnections), routes, hosts ?? HostCheck.Default, log, exchangeTimeout ?? ExchangeTimeout);

    /// <summary>Stops listening, closes every connection and waits until no route's function runs any more.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested) return;
        await _stop.CancelAsync();
        _listener.Dispose();
        await _accepting;
        Task[] open;
        lock (_connections) open = [.. _connections.Select(c => c.Done)];
        await Task.WhenAll(open);
        _stop.Dispose();
    }

    private void Accepted(Socket socket)
    {
        var connection = new Connection(socket);
        lock (_connections)
        {
            if (_connections.Count(c => !c.IsEvicted) >= MaxConnections) _connections.First(c => !c.IsEvicted).Evict();
            _connections.Add(connection);

            // The task needs the lock to finish, so the connection cannot leave the list before Done is set.
            connection.Done = Task.Run(() => ServeAsync(connection));
        }
    }

    private async Task ServeAsync(Connection connection)
    {
        try
        {
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
            deadline.CancelAfter(_exchangeTimeout);
            await ExchangeAsync(connection.Socket, deadline.Token);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The client has disconnected, timed out or been evicted, so it gets no response.
        }
        finally
        {
            connection.Socket.Dispose();
            lock (_connections) _connections.Remove(connection);
        }
    }

    private async Task ExchangeAsync(Socket socket, CancellationToken deadline)
    {
        var buffer = new byte[MaxHeadBytes];
        var filled = 0;
        int headBytes;
        while ((headBytes = HttpRequestHead.LengthOf(buffer.AsSpan(0, filled))) < 0)
        {
            if (filled == buffer.Length)
            {
                await AnswerAsync(socket, HttpResponse.Text(431, "request head too large\n"), withBody: true, buffer, deadline);
                return;
            }

            var count = await socket.ReceiveAsync(buffer.AsMemory(filled), deadline);
            if (count == 0) return;
            filled += count;
        }

        var valid = HttpRequestHead.TryParse(buffer.AsSpan(0, headBytes), out var request);
        var response = valid
            ? await RespondAsync(request, ((IPEndPoint)socket.LocalEndPoint!).Address, deadline)
            : HttpResponse.Text(400, "not an HTTP/1.1 request\n");
        await AnswerAsync(socket, response, withBody: request.Method != "HEAD", buffer, deadline);
    }

    /// <summary>OPTIONS gets the answer of GET, because HAProxy probes with it unless it is told otherwise.</summary>
    private async Task<HttpResponse> RespondAsync(HttpRequestHead request, IPAddress local, CancellationToken deadline)
    {
        if (request.Method is not ("GET" or "HEAD" or "OPTIONS")) return HttpResponse.Text(405, "GET only\n");
        if (!await _hosts.AllowsAsync(request.Path, request.Authority, local).WaitAsync(deadline))
            return HttpResponse.Text(421, "kvd does not know this host name. Use an IP address, or add the name to network.http_hosts in kvd.conf\n");
        if (!_routes.TryGetValue(request.Path, out var route)) return HttpResponse.Text(404, $"not found; there is {string.Join(", ", _routes.Keys)}\n");
        try
        {
            return route();
        }
        catch (Exception e)
        {
            _log.LogError(e, "{Path} failed", request.Path);
            return HttpResponse.Text(500, "failed, see the log\n");
        }
    }

    private static async Task AnswerAsync(Socket socket, HttpResponse response, bool withBody, byte[] scratch, CancellationToken deadline)
    {
        var head = new StringBuilder()
            .Append("HTTP/1.1 ").Append(response.Status).Append(' ').Append(ReasonOf(response.Status)).Append("\r\n")
            .Append("Date: ").Append(DateTime.UtcNow.ToString("R", CultureInfo.InvariantCulture)).Append("\r\n")
            .Append("Content-Type: ").Append(response.ContentType).Append("\r\n")
            .Append("Content-Length: ").Append(response.Body.Length).Append("\r\n")
            .Append("Allow: GET, HEAD, OPTIONS\r\n")
            .Append("Cache-Control: no-store\r\nConnection: close\r\n\r\n");
        await SendAllAsync(socket, Encoding.ASCII.GetBytes(head.ToString()), deadline);
        if (withBody) await SendAllAsync(socket, response.Body, deadline);

        // Closing while bytes of the client are unread would reset the connection and may destroy the answer before the client reads it.
        socket.Shutdown(SocketShutdown.Send);
        while (await socket.ReceiveAsync(scratch, deadline) > 0)
        {
        }
    }

    private static async Task SendAllAsync(Socket socket, ReadOnlyMemory<byte> bytes, CancellationToken deadline)
    {
        while (bytes.Length > 0) bytes = bytes[await socket.SendAsync(bytes, deadline)..];
    }

    private static string ReasonOf(int status) => status switch
    {
        200 => "OK",
        400 => "Bad Request",
        404 => "Not Found",
        405 => "Method Not Allowed",
        421 => "Misdirected Request",
        431 => "Request Header Fields Too Large",
        500 => "Internal Server Error",
        503 => "Service Unavailable",
        _ => "Status",
    };

    /// <summary>An accepted socket and the task that serves it. It stays in the list until the task ends.</summary>
    private sealed class Connection(Socket socket)
    {
        public Socket Socket { get; } = socket;

        public Task Done { get; set; } = Task.CompletedTask;

        public bool IsEvicted { get; private set; }

        public void Evict()
        {
            IsEvicted = true;
            Socket.Dispose();
        }
    }
}
