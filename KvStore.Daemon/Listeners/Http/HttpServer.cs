using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>
/// Kestrel as an HTTP engine, without hosting, routing or sockets. Its owner accepts connections, does TLS and enforces the node's limits, and then hands
/// each connection over.
/// </summary>
internal sealed class HttpServer : IAsyncDisposable
{
    private readonly Handover _handover = new();
    private readonly KestrelServer _kestrel;

    /// <param name="respond">Answers one request.</param>
    public HttpServer(Action<KestrelServerLimits> limit, Func<HttpExchange, Task> respond, HttpProtocols protocol = HttpProtocols.Http1)
    {
        var options = new KestrelServerOptions { AddServerHeader = false, AllowHostHeaderOverride = true, AllowAlternateSchemes = true };
        if (protocol == HttpProtocols.Http2) options.RequestHeaderEncodingSelector = AuthorityEncoding.Select;
        limit(options.Limits);

        // Kestrel would close the whole connection for one stream that its client does not read.
        if (protocol == HttpProtocols.Http2) options.Limits.MinResponseDataRate = null;
        options.Listen(_handover.EndPoint, listener => listener.Protocols = protocol);
        _kestrel = new KestrelServer(Options.Create(options), _handover, NullLoggerFactory.Instance);
        _kestrel.StartAsync(new Application(respond), default).GetAwaiter().GetResult();
    }

    /// <summary>Completes when the connection has ended.</summary>
    public Task ServeAsync(HttpConnection connection) =>
        _handover.Connections.Writer.TryWrite(connection) ? connection.Ended : connection.DisposeAsync().AsTask();

    /// <summary>Aborts the open connections, and waits up to a second for their requests to end.</summary>
    public async ValueTask DisposeAsync()
    {
        await _kestrel.StopAsync(new CancellationToken(canceled: true));
        _kestrel.Dispose();
    }

    private sealed class Application(Func<HttpExchange, Task> respond) : IHttpApplication<HttpExchange>
    {
        public HttpExchange CreateContext(IFeatureCollection contextFeatures) => new(contextFeatures);

        public Task ProcessRequestAsync(HttpExchange context) => respond(context);

        public void DisposeContext(HttpExchange context, Exception? exception)
        {
            // An exchange owns nothing.
        }
    }

    /// <summary>The listener from which Kestrel accepts.</summary>
    private sealed class Handover : IConnectionListenerFactory, IConnectionListener
    {
        public Channel<HttpConnection> Connections { get; } = Channel.CreateUnbounded<HttpConnection>();

        /// <summary>Kestrel needs an address, although it binds none.</summary>
        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 0);

        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) => new(this);

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default) =>
            await Connections.Reader.WaitToReadAsync(cancellationToken) && Connections.Reader.TryRead(out var connection) ? connection : null;

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            Connections.Writer.TryComplete();
            return default;
        }
    }
}
