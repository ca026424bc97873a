using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Protocol.Links;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Http;

/// <summary>What a listener does with its connections.</summary>
/// <param name="HasHttp2">Whether it speaks HTTP/2 beside HTTP/1.1.</param>
internal sealed record HttpService(
    Action<KestrelServerLimits> Limit, Func<AcceptedConnection, ClientConnection> Connect, Func<HttpExchange, Task> Respond, bool HasHttp2 = false)
{
    /// <summary>Null if the listener takes no client certificates.</summary>
    public ClientAuthorities? Clients { get; init; }
}

/// <summary>
/// Accepts HTTP connections, in plain text or with TLS on the same port. Kestrel cannot tell HTTP/1.1 from HTTP/2 without its own TLS, so each has a server,
/// and the first bytes choose.
/// </summary>
internal sealed class HttpAcceptor : IDisposable
{
    private const int MaxCorrectedHeadBytes = 16 << 10;

    /// <summary>The first byte of a TLS handshake. No HTTP method begins with it.</summary>
    private static readonly byte[] s_tls = [0x16];

    private static readonly byte[] s_http2 = "PRI "u8.ToArray();

    private readonly Socket _socket;
    private readonly ConnectionLimits _limits;
    private readonly EventLoops _loops;
    private readonly Func<SslStreamCertificateContext> _certificate;
    private readonly TlsAcceptor _tls;
    private readonly HttpService _service;
    private readonly HttpServer _http1;
    private readonly HttpServer? _http2;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();

    /// <param name="certificate">Returns the certificate for a new connection.</param>
    /// <exception cref="SocketException">The address cannot be bound.</exception>
    public HttpAcceptor(
        IPEndPoint address, HttpService service, Func<SslStreamCertificateContext> certificate, ConnectionLimits limits, IScheduler scheduler, EventLoops loops,
        ILogger log)
    {
        (_service, _certificate, _limits, _loops, _log) = (service, certificate, limits, loops, log);
        _socket = Binding.Open(address, backlog: 4096);
        _tls = new TlsAcceptor(limits, scheduler, log);
        _http1 = new HttpServer(service.Limit, service.Respond);
        _http2 = service.HasHttp2 ? new HttpServer(service.Limit, service.Respond, HttpProtocols.Http2) : null;
        _ = AcceptLoop.RunAsync(_socket, socket => _ = AdmitAsync(socket), log, _stop.Token);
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
        _http1.DisposeAsync().AsTask().GetAwaiter().GetResult();
        _http2?.DisposeAsync().AsTask().GetAwaiter().GetResult();
        _tls.Dispose();
        _stop.Dispose();
    }

    /// <summary>Waits for enough bytes, and consumes none.</summary>
    private static async Task<bool> BeginsWithAsync(ILink link, byte[] start)
    {
        while (true)
        {
            var read = await link.Input.ReadAsync();
            var isKnown = read.Buffer.Length >= start.Length || read.IsCompleted || read.IsCanceled;
            var begins = new SequenceReader<byte>(read.Buffer).IsNext(start);
            link.Input.AdvanceTo(read.Buffer.Start, isKnown ? read.Buffer.Start : read.Buffer.End);
            if (isKnown) return begins;
        }
    }

    private async Task AdmitAsync(Socket socket)
    {
        try
        {
            var (remote, local) = (FrameConnection.PlainAddressOf((IPEndPoint)socket.RemoteEndPoint!), (IPEndPoint)socket.LocalEndPoint!);
            if (await _limits.Handshakes.WaitToConnectAsync(remote, _limits.FreeSlots) && !_stop.IsCancellationRequested)
            {
                socket.NoDelay = true;

                // A watch over HTTP/1.1 sends nothing that would show that its client has vanished.
                socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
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
            var isTls = await BeginsWithAsync(plain, s_tls);
            ClientCertificate? certificate = null;
            if ((isTls ? await SecureAsync(plain, remote, shown => certificate = shown) : plain) is not { } link) return;
            using var owned = link;
            var server = _http2 is not null && await BeginsWithAsync(link, s_http2) ? _http2 : _http1;
            using var connection = _service.Connect(new AcceptedConnection(plain, new HttpConnection(link, local), remote, isTls, _limits, certificate));
            if (server == _http2)
            {
                _limits.Handshakes.KeepIdle(plain, connection);
                connection.Http.Transport = new Http2Pipes(connection);
            }
            else await RequestHead.CorrectAsync(link.Input, MaxCorrectedHeadBytes);

            await server.ServeAsync(connection.Http);
        }
        catch (Exception e)
            when (e is IOException or SocketException or InvalidOperationException or OperationCanceledException)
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

    /// <summary>Returns null if the caller is refused.</summary>
    private async Task<ILink?> SecureAsync(LoopLink plain, IPEndPoint remote, Action<ClientCertificate> shown)
    {
        var encrypted =
            await _tls.AcceptAsync(plain, plain, remote, () => plain.HasEnded, _ => (TlsOptions(shown), default));
        if (encrypted is null) return null;
        if (_limits.Handshakes.TryFinishTls(plain, plain, remote)) return encrypted;
        encrypted.Dispose();
        return null;
    }

    private SslServerAuthenticationOptions TlsOptions(Action<ClientCertificate> shown)
    {
        var options = TlsKey.ForAnswers(_certificate());
        if (_http2 is not null) options.ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11];
        _service.Clients?.Request(options, shown);
        return options;
    }
}
