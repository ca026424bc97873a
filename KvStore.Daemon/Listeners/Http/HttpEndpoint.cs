using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// The listener of <c>network.http</c>. It serves <see cref="HttpPages"/>, with one request per connection, and uses no event loop, so that it can report one
/// that hangs. A client that sends slowly, too much or garbage holds one of <see cref="MaxConnections"/> slots for at most <see cref="ExchangeTimeout"/>. When
/// all slots are taken, the oldest connection is evicted, so that health probes are still served.
/// </summary>
internal sealed class HttpEndpoint : IAsyncDisposable
{
    public const int MaxConnections = 64;

    /// <summary>The most bytes of a request line, and of its header fields. More fields get status 431.</summary>
    public const int MaxHeadBytes = 8192;

    private readonly HttpPages _pages;
    private readonly HostCheck _hosts;
    private readonly TimeSpan _exchangeTimeout;
    private readonly Socket _listener;
    private readonly HttpServer _server;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Connection> _connections = [];
    private readonly Task _accepting;

    private HttpEndpoint(Socket listener, IReadOnlyDictionary<string, Func<HttpResponse>> routes, HostCheck hosts, ILogger log, TimeSpan exchangeTimeout)
    {
        (_listener, _pages, _hosts, _exchangeTimeout) = (listener, new HttpPages(routes, log), hosts, exchangeTimeout);
        _server = new HttpServer(limits => limits.MaxRequestLineSize = limits.MaxRequestHeadersTotalSize = MaxHeadBytes, RespondAsync);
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
        await _server.DisposeAsync();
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
            await using var closing = deadline.Token.Register(connection.Socket.Dispose);
            deadline.CancelAfter(_exchangeTimeout);
            using var link = new StreamLink(connection.Socket);
            await _server.ServeAsync(new HttpConnection(link, (IPEndPoint)connection.Socket.LocalEndPoint!));
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The client has disconnected, timed out or been evicted, so it gets no response.
        }
        finally
        {
            connection.Socket.Dispose();
            lock (_connections) _connections.Remove(connection);
        }
    }

    private async Task RespondAsync(HttpExchange exchange)
    {
        var path = exchange.Path.ToString();
        var isAllowed = await _hosts.AllowsAsync(path, exchange.Authority, exchange.Connection.LocalAddress).WaitAsync(_exchangeTimeout, _stop.Token);
        await exchange.SendAsync(isAllowed ? _pages.Respond(exchange.Method, path) : HttpResponse.Text(421, $"{HttpPages.UnknownHost}\n"), isLast: true);
    }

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
