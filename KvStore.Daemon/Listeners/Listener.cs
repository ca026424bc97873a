using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Framing;
using KvStore.Daemon.Listeners.Native;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>Listens on the data port and the local socket, for clients and peers.</summary>
/// <remarks>
/// A request takes this path from accept to reply:
/// <list type="number">
/// <item>An accepted connection counts against <see cref="HandshakeLimits"/> until it is authenticated. An event loop serves it.</item>
/// <item><see cref="ProtocolDetection"/> looks at its first bytes. After a TLS handshake, the path begins again inside
/// the encryption.</item>
/// <item><see cref="HelloHandler"/> reads the Hello, and hands a peer to the peer links. A client gets a <see cref="Login"/>, and a slot from
/// <see cref="ConnectionLimits"/>.</item>
/// <item>Its <see cref="ClientSession"/> reads frames, and passes each request with the login's principal to <see cref="IListenerHost.Handle"/>.</item>
/// <item>The host applies <see cref="Authorization"/>.
/// It trusts the etcd listener, which authorizes its own calls.
/// Then it answers the request itself (status, tokens, membership) or submits it to the coordinator.
/// Peers trust what the coordinator forwards.</item>
/// <item>The reply returns to the session on any thread, and is queued for the socket. <see cref="ClientMemory"/> counts requests until they are answered,
/// and replies until the client has read them. The session stops reading from a client that has too many of either.</item>
/// </list>
/// A listener for another protocol brings its own steps 2 to 4. It shares the limits, the login and the host, which know no connection type.
/// </remarks>
internal sealed class Listener : IDisposable
{
    /// <summary>The most bytes that may wait for a client. A session stops reading much earlier, but requests in flight still get their replies.</summary>
    private const long MaxClientPendingBytes = 1L << 30;

    private readonly Socket[] _sockets;
    private readonly IListenerHost _host;
    private readonly HandshakeLimits _handshakes;
    private readonly IClock _clock;
    private readonly EventLoops _loops;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stop = new();
    private readonly LargeFrames _large;
    private readonly TlsAcceptor _tls;
    private readonly HelloHandler _hellos;
    private readonly IAlpnService? _http;

    /// <param name="localSocket">The path of the local socket.</param>
    /// <param name="scheduler">Creates the threads for large frames and for TLS handshakes.</param>
    /// <param name="loops">Serve the connections.</param>
    public Listener(
        IPEndPoint address, string localSocket, IListenerHost host, ConnectionLimits limits, IClock clock, IScheduler scheduler, EventLoops loops, ILogger log,
        IAlpnService? http = null)
    {
        _http = http;
        (_host, _handshakes, _clock, _loops, _log) = (host, limits.Handshakes, clock, loops, log);
        var port = Binding.Open(address, backlog: 4096);
        try
        {
            _sockets = [port, LocalSocket.Listen(localSocket)];
        }
        catch
        {
            port.Dispose();
            throw;
        }

        _large = new LargeFrames(scheduler);
        _tls = new TlsAcceptor(limits, scheduler, log);
        _hellos = new HelloHandler(host, limits, _large, clock, log);
        foreach (var socket in _sockets) _ = AcceptLoop.RunAsync(socket, OnAccepted, log, _stop.Token);
    }

    /// <summary>Closes the listening sockets. Open connections belong to <see cref="ConnectionLimits"/>, which drains or closes them.</summary>
    public void StopAccepting()
    {
        _stop.Cancel();
        foreach (var socket in _sockets) socket.Dispose();
    }

    public void Dispose()
    {
        StopAccepting();
        _tls.Dispose();
        _large.Dispose();
        _stop.Dispose();
    }

    private void OnAccepted(Socket socket)
    {
        FrameConnection connection;
        ILink? link = null;
        uint? localUser;
        try
        {
            if (socket.RemoteEndPoint is IPEndPoint given && FrameConnection.PlainAddressOf(given) is var remote
                && (_handshakes.TryShed(remote) || !_handshakes.MayConnect(remote)))
            {
                socket.Send(BusyNodeException.Signal);
                socket.Dispose();
                return;
            }

            localUser = socket.AddressFamily == AddressFamily.Unix ? LocalPeer.UserOf(socket) : null;
            connection = new FrameConnection(socket, _ => link = _loops.Serve(socket))
            {
                MostPendingBytes = MaxClientPendingBytes,
            };
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            socket.Dispose();
            return;
        }

        _handshakes.Begin(connection, connection.Remote);
        _ = ServeAsync(connection, link!, localUser);
    }

    private async Task ServeAsync(FrameConnection connection, ILink link, uint? localUser = null)
    {
        try
        {
            var isTls = !connection.IsLocal && !connection.IsEncrypted
                && await ProtocolDetection.IsTlsAsync(connection);
            await (isTls
                ? connection.ReceiveAsync(() => ServeTlsAsync(connection, link))
                : _hellos.ServeAsync(
                    connection, localUser is { } user ? await LocalPeer.OfAsync(user) : null,
                    isTls12: link is TlsLink { IsTls12: true }));
        }
        catch (WireException malformed)
        {
            connection.SendError(0, KvError.InvalidRequest, malformed.Message);
        }
        catch (Exception e)
            when (e is IOException or SocketException or InvalidOperationException or OperationCanceledException)
        {
            // The caller has disconnected, or this node has closed the connection.
        }
        catch (Exception e)
        {
            _log.LogError(e, "a connection from {Remote} ended by a bug", connection.RemoteName);
        }
        finally
        {
            _handshakes.End(connection);
            await connection.CloseAfterSendingAsync();
        }
    }

    /// <summary>Runs the TLS handshake, then serves the encrypted connection until it ends.</summary>
    private async Task ServeTlsAsync(FrameConnection connection, ILink plain)
    {
        var remote = connection.Remote!;
        var link = await _tls.AcceptAsync(
            plain, connection, remote, () => connection.IsClosed, name => TlsKey.Choose(_host.Keys, name), _http?.Protocol);
        if (link is null) return;
        if (link.ApplicationProtocol == _http?.Protocol)
        {
            try
            {
                if (_handshakes.TryFinishTls(connection, plain, remote)) await _http.ServeAsync(link, (LoopLink)plain, remote);
            }
            finally
            {
                _handshakes.End(plain);
                link.Dispose();
            }

            return;
        }

        var encrypted = new FrameConnection(link, remote) { MostPendingBytes = MaxClientPendingBytes };
        if (_handshakes.TryFinishTls(connection, encrypted, remote)) await ServeAsync(encrypted, link);
        else encrypted.Dispose();
    }
}
