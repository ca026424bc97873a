using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Links;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Api;

/// <summary>The listener of <c>api.listen</c>: HTTP/1.1, in plain text or with TLS on the same port.</summary>
/// <remarks>
/// A request takes this path:
/// <list type="number">
/// <item>An accepted connection counts against <see cref="HandshakeLimits"/> until a request on it is authenticated. An event loop serves it, and Kestrel runs
/// on that loop, so a small request changes no thread.</item>
/// <item><see cref="ApiHandler"/> finds the route, authenticates the caller, and reads the body within the memory of its <see cref="ApiConnection"/>.</item>
/// <item>The route sends requests of the binary protocol through <see cref="NodeCalls"/> to <see cref="IListenerHost.Handle"/>. So authorization, limits and
/// outcomes are those of every other client.</item>
/// <item>The route renders one of kvctl's documents. Work that grows with its input moves to the worker of <see cref="ApiNode"/> first.</item>
/// </list>
/// </remarks>
internal sealed class ApiListener : IDisposable
{
    /// <summary>The first byte of a TLS handshake. No HTTP method begins with it.</summary>
    private const byte TlsHandshake = 0x16;

    /// <summary>Enough for a prefix, a first key and a cursor of the largest size, with every byte percent-encoded.</summary>
    private const int MaxRequestLineBytes = 32 << 10;

    private readonly Socket _socket;
    private readonly ConnectionLimits _limits;
    private readonly EventLoops _loops;
    private readonly Func<SslStreamCertificateContext> _certificate;
    private readonly TlsHandshakePool _tlsPool;
    private readonly HttpServer _server;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();

    /// <param name="certificate">Returns the certificate for a new connection.</param>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public ApiListener(
        IPEndPoint address, ApiHandler handler, Func<SslStreamCertificateContext> certificate, ConnectionLimits limits, IScheduler scheduler, EventLoops loops,
        ILogger log)
    {
        (_certificate, _limits, _loops, _log) = (certificate, limits, loops, log);
        _socket = Binding.Open(address, backlog: 4096);
        _tlsPool = new TlsHandshakePool(scheduler, TlsHandshakePool.DefaultThreads);
        _server = new HttpServer(Limit, handler.RespondAsync);
        _ = AcceptLoop.RunAsync(_socket, OnAccepted, log, _stop.Token);
    }

    /// <summary>Closes the listening socket. Open connections belong to <see cref="ConnectionLimits"/>, which drains or closes them.</summary>
    public void StopAccepting()
    {
        _stop.Cancel();
        _socket.Dispose();
    }

    public void Dispose()
    {
        StopAccepting();
        _server.DisposeAsync().AsTask().GetAwaiter().GetResult();
        _tlsPool.Dispose();
        _stop.Dispose();
    }

    /// <summary>Each route limits its body, and <see cref="ApiConnection.Tick"/> closes a connection whose client does not read.</summary>
    private static void Limit(KestrelServerLimits limits)
    {
        (limits.MaxRequestLineSize, limits.MaxRequestHeadersTotalSize) = (MaxRequestLineBytes, 16 << 10);
        (limits.RequestHeadersTimeout, limits.KeepAliveTimeout) = (TimeSpan.FromSeconds(10), TimeSpan.FromMinutes(2));
        (limits.MaxRequestBodySize, limits.MinResponseDataRate) = (null, null);
        limits.MinRequestBodyDataRate = new MinDataRate(bytesPerSecond: 4 << 10, gracePeriod: TimeSpan.FromSeconds(10));
    }

    private void OnAccepted(Socket socket)
    {
        try
        {
            var (remote, local) = (FrameConnection.PlainAddressOf((IPEndPoint)socket.RemoteEndPoint!), (IPEndPoint)socket.LocalEndPoint!);
            if (_limits.Handshakes.MayConnect(remote))
            {
                socket.NoDelay = true;
                _ = ServeAsync(_loops.Serve(socket), remote, local);
                return;
            }
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            // The caller has disconnected already.
        }

        socket.Dispose();
    }

    private async Task ServeAsync(LoopLink plain, IPEndPoint remote, IPEndPoint local)
    {
        _limits.Handshakes.Begin(plain, remote);
        try
        {
            var read = await plain.Input.ReadAsync();
            var isTls = read.Buffer.FirstSpan is [TlsHandshake, ..];
            plain.Input.AdvanceTo(read.Buffer.Start);
            if ((isTls ? await SecureAsync(plain, remote) : plain) is not { } link) return;
            using var connection = new ApiConnection(plain, new HttpConnection(link, local), remote, isTls, _limits);
            await _server.ServeAsync(connection.Http);
        }
        catch (Exception e) when (e is IOException or SocketException or InvalidOperationException or OperationCanceledException or AuthenticationException)
        {
            // The caller has disconnected, or this node has closed the connection.
        }
        catch (Exception e)
        {
            _log.LogError(e, "an HTTP connection from {Remote} ended by a bug", remote.Address);
        }
        finally
        {
            _limits.Handshakes.End(plain);
            plain.Dispose();
        }
    }

    /// <summary>Returns null if the caller's host has too many handshakes.</summary>
    private async Task<ILink?> SecureAsync(LoopLink plain, IPEndPoint remote)
    {
        var (host, isMember) = _limits.Handshakes.CallerAt(remote);
        if (!_limits.Handshakes.TryBeginTls(plain, host, remote.Address.ToString())) return null;
        using var timeout = new CancellationTokenSource(Limits.HandshakeTimeoutMs);
        var encrypted = await TlsLink.AnswerAsync(plain, _certificate, () => _tlsPool.TurnAsync(remote, isMember, () => plain.HasEnded), timeout.Token);
        if (_limits.Handshakes.TryFinishTls(plain, plain, host)) return encrypted;
        encrypted.Dispose();
        return null;
    }
}
