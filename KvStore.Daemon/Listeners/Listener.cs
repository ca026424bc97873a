using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Listeners.Native;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners;

/// <summary>
/// The data port and the local socket: accepts, asks for a Hello in time and size, and makes a connection a client's or a peer's.
/// Also the sweeper that ends connections that are silent, half-open or do not take their answers.
/// </summary>
internal sealed class Listener : IDisposable
{
    private static readonly TimeSpan SweepEvery = TimeSpan.FromSeconds(1);

    /// <summary>How many bytes of answers may wait for a client. This is more than the limit at which the node stops reading, because earlier requests still get their answers.</summary>
    private const long MaxClientPendingBytes = 1L << 30;

    private const int SilenceBeforeCloseMs = 3 * Limits.PingAfterMs;

    /// <summary>Connections that have not said yet who they are.</summary>
    public const int MaxHandshake = PendingHandshakes<FrameConnection>.Most;

    private const int MaxHandshakeThreads = 8;

    /// <summary>For who has no place: the questions of new nodes, and of operators when all places are taken.</summary>
    private const int MaxHandshakeBytes = 64 << 10;

    /// <summary>Clients that leave because others need their places. Until they are gone, there may be so many more than allowed.</summary>
    public const int MaxLeaving = 64;

    private readonly Socket[] _listeners;
    private readonly NodeHost _host;
    private readonly IClock _clock;
    private readonly EventLoops _loops;
    private readonly ILogger _log;
    private readonly int _maxConnections;
    private readonly CancellationTokenSource _stop = new();
    private readonly PendingHandshakes<FrameConnection> _handshake = new();
    private readonly HashSet<ClientSession> _clients = [];
    private readonly Lock _gate = new();
    private readonly Timer _sweep;
    private readonly FairShares _places;
    private readonly ClientMemory _memory = new();
    private readonly LargeFrames _large;
    private readonly TlsHandshakePool _handshakeThreads;
    private readonly HandshakeRateLimit _handshakes = new();
    private volatile KnownMembers _members = new(null, new MemberHosts([]));

    /// <param name="localSocket">Its path.</param>
    /// <param name="scheduler">Makes the threads for large requests and for greetings.</param>
    /// <param name="loops">Serve the connections.</param>
    public Listener(IPEndPoint address, string localSocket, NodeHost host, IClock clock, IScheduler scheduler, EventLoops loops, ILogger log, int maxConnections)
    {
        _host = host;
        _clock = clock;
        _loops = loops;
        _log = log;
        _maxConnections = maxConnections;
        _places = new FairShares(maxConnections);
        var listener = Binding.Open(address, backlog: 4096);
        try
        {
            _listeners = [listener, LocalSocket.Listen(localSocket)];
        }
        catch
        {
            listener.Dispose();
            throw;
        }

        _large = new LargeFrames(scheduler.CreateLane("large-requests"));
        _handshakeThreads = new TlsHandshakePool(scheduler, Math.Clamp(Environment.ProcessorCount / 2, 1, MaxHandshakeThreads));
        _sweep = new Timer(_ => Sweep(), null, SweepEvery, SweepEvery);
        foreach (var each in _listeners) _ = AcceptLoop.RunAsync(each, OnAccepted, log, _stop.Token);
    }

    public int Connections
    {
        get
        {
            lock (_gate) return _clients.Count + _handshake.Count;
        }
    }

    private long NowMs => _clock.BootTimeNs / 1_000_000;

    /// <summary>
    /// Lets nobody in any more, and says goodbye to each client as soon as it has its answers. The node must be refusing requests already.
    /// </summary>
    public async Task LeaveAsync()
    {
        _stop.Cancel();
        StopListening();
        List<ClientSession> clients;
        lock (_gate) clients = [.. _clients];
        await Task.WhenAll(clients.Select(client => client.LeaveAsync()));
    }

    public void Dispose()
    {
        _stop.Cancel();
        StopListening();
        _sweep.Dispose();
        List<FrameConnection> open;
        lock (_gate) open = [.. _handshake.All, .. _clients.Select(c => c.Connection)];
        foreach (var connection in open) connection.Dispose();
        _handshakeThreads.Dispose();
        _large.Dispose();
        _stop.Dispose();
    }

    private void StopListening()
    {
        foreach (var listener in _listeners) listener.Dispose();
    }

    private void OnAccepted(Socket socket)
    {
        FrameConnection connection;
        try
        {
            if (!TryMakeRoom(socket))
            {
                socket.Dispose();
                return;
            }

            connection = new FrameConnection(socket, _loops.Serve) { MostPendingBytes = MaxClientPendingBytes };
        }
        catch (Exception e) when (e is SocketException or IOException)
        {
            socket.Dispose();
            return;
        }

        var host = CallerAt(connection.Remote).Host;
        List<FrameConnection> going;
        lock (_gate) going = _handshake.Enter(connection, host, NowMs);
        foreach (var each in going) each.Dispose();
        _ = ServeAsync(connection);
    }

    private (ulong Host, bool IsMember) CallerAt(IPEndPoint? remote)
    {
        var (cluster, known) = (_host.Lifecycle.Cluster, _members);
        if (!ReferenceEquals(known.Cluster, cluster)) _members = known = new(cluster, new MemberHosts(cluster?.Topology.Members.Select(member => member.Address) ?? []));
        return known.Hosts.CallerAt(remote);
    }

    /// <summary>A host that has as many as it may gets another one only for those that have been silent for a while.</summary>
    private bool TryMakeRoom(Socket socket)
    {
        if (socket.RemoteEndPoint is not IPEndPoint remote) return true;
        var host = CallerAt(FrameConnection.PlainAddressOf(remote)).Host;
        List<FrameConnection> silent;
        lock (_gate)
        {
            if (!_handshake.IsFullFor(host)) return true;
            silent = _handshake.TakeSilent(host, NowMs);
        }

        _log.LogWarning("{Remote} has {Count} connections that have not said who they are, so some of its connections are closed", FrameConnection.PlainAddressOf(remote).Address, PendingHandshakes<FrameConnection>.MaxOfHost);
        foreach (var each in silent) each.Dispose();
        return silent.Count > 0;
    }

    private async Task ServeAsync(FrameConnection connection)
    {
        try
        {
            if (!connection.IsLocal && !connection.IsEncrypted && await TlsDetection.IsNextAsync(connection))
            {
                await connection.ReceiveAsync(() => SecureAsync(connection));
                return;
            }

            var hello = await ReadHelloAsync(connection);
            if (hello is null)
            {
                if (connection.WantedOtherKey) _host.NoteRefusal(connection.RemoteName, "it expects the key of another cluster, or one that has ended");
                return;
            }

            if (hello.Role == ConnectionRole.Client && hello.Incarnation != 0) NoteCopy(hello, connection.RemoteName);
            if (ProtocolVersion.Choose(hello.MinVersion, hello.MaxVersion) == 0)
            {
                ServerReplies.SendError(
                    connection, 0, KvError.UnsupportedVersion,
                    $"this node speaks protocol versions {ProtocolVersion.Min} to {ProtocolVersion.Max}, the caller {hello.MinVersion} to {hello.MaxVersion}");
            }
            else if (hello.Role == ConnectionRole.Peer) await ServePeerAsync(connection, hello);
            else await ServeClientAsync(connection, hello);
        }
        catch (WireException malformed)
        {
            ServerReplies.SendError(connection, 0, KvError.InvalidRequest, malformed.Message);
        }
        catch (Exception e) when (e is IOException or SocketException or InvalidOperationException or ObjectDisposedException or OperationCanceledException or AuthenticationException)
        {
            // The other side is gone; that is how connections end.
        }
        catch (Exception e)
        {
            _log.LogError(e, "a connection from {Remote} ended by a bug", connection.RemoteName);
        }
        finally
        {
            lock (_gate) _handshake.Leave(connection);
            await connection.CloseAfterSendingAsync();
        }
    }

    /// <summary>The same again, inside TLS. Returns when the connection has ended.</summary>
    private async Task SecureAsync(FrameConnection connection)
    {
        var (host, isMember) = CallerAt(connection.Remote);
        if (!_handshakes.TryBegin(host, _clock.BootTimeNs))
        {
            _log.LogWarning("{Remote} begins many TLS handshakes that it does not finish, so some of its connections are closed", connection.RemoteName);
            return;
        }

        lock (_gate) _handshake.BeginTls(connection);
        using var timeout = new CancellationTokenSource(Limits.HandshakeTimeoutMs);
        var secured = await connection.SecureAsync(_host.Keys, () => _handshakeThreads.TurnAsync(connection, isMember), timeout.Token);
        _handshakes.Finish(host);
        bool hasPlace;
        lock (_gate) hasPlace = _handshake.Replace(connection, secured, NowMs);
        if (hasPlace) await ServeAsync(secured);
        else secured.Dispose();
    }

    /// <summary>A node asks who runs here.</summary>
    private void NoteCopy(Hello hello, string remote)
    {
        if (_host.Lifecycle.Identity is var identity && hello.Incarnation == identity.Incarnation && hello.BootId != identity.Boot)
            _log.LogWarning("a process at {Remote} says, without proof, that it is this node: if it runs on a copy of this node's data directory, it stops now", remote);
    }

    /// <summary>Which node this is, and nothing else.</summary>
    private static HelloAck Identity(NodeLifecycle lifecycle) => new()
    {
        Node = lifecycle.Self.Value,
        ClusterId = lifecycle.ClusterId,
        Incarnation = lifecycle.Identity.Incarnation,
        BootId = lifecycle.Identity.Boot,
    };

    private static HelloAck Handshake(NodeLifecycle lifecycle) => Identity(lifecycle) with
    {
        TopologyVersion = lifecycle.TopologyVersion,
        BuildVersion = BuildInfo.Version,
        Features = Features.AcceptsLz4 | Features.KnowsIds,
        TimeMs = lifecycle.Node?.TimeMs ?? 0,
    };

    private static async Task<Hello?> ReadHelloAsync(FrameConnection connection)
    {
        Hello? hello = null;
        await FrameReceiver.RunAsync(connection, (in Frame frame) =>
        {
            using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
            hello = frame.Type == FrameType.Hello
                ? Hello.Decode(body.Span)
                : throw new WireException(WireError.Malformed, "the first frame must be a Hello");
            return false;
        });
        return hello;
    }

    private async Task ServePeerAsync(FrameConnection connection, Hello hello)
    {
        if (_host.Lifecycle.Links is not { } links)
        {
            var (code, message) = _host.WhyNot;
            ServerReplies.SendError(connection, 0, code, message);
            return;
        }

        if (links.Accept(connection, hello) is not { } peer) return;
        bool? proven = null;
        await FrameReceiver.RunAsync(connection, (in Frame frame) =>
        {
            using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
            proven = frame.Type == (FrameType)PeerFrame.Proof && PeerProof.Matches(peer.ExpectedProof, body.Span);
            return false;
        });
        if (proven != true)
        {
            var (name, address) = (peer.Start.Member.Name, peer.Start.Member.Address);
            if (proven == false) _log.LogWarning("{Remote} says it is {Peer}, and its proof is wrong", connection.RemoteName, name);
            else _log.LogWarning("{Peer} called from {Remote}, and left. The cluster knows it at {Address}", name, connection.RemoteName, address);
            return;
        }

        lock (_gate) _handshake.Leave(connection);
        await links.RunAsync(connection, peer.Lane, peer.Start);
    }

    private async Task ServeClientAsync(FrameConnection connection, Hello hello)
    {
        if (_host.Lifecycle.ClusterId is var clusterId && hello.ClusterId != 0 && hello.ClusterId != clusterId)
        {
            ServerReplies.SendError(connection, 0, KvError.WrongCluster, $"this node belongs to cluster {clusterId:x32}, not {hello.ClusterId:x32}");
            return;
        }

        if (AccessOf(connection, hello) is not { } access) return;
        var ack = access == Access.Handshake ? Identity(_host.Lifecycle) : Handshake(_host.Lifecycle);
        if (connection.IsLocal && _host.Lifecycle.Cluster?.Credentials is { } credentials) ack = ack with { AuthNonce = credentials.Cluster.ToBytes(), AuthProof = credentials.Secret };
        using var session = new ClientSession(connection, _host, _clock, (hello.Features & Features.AcceptsLz4) != 0, _memory, ack.TopologyVersion) { Access = access, Secret = hello.AuthProof };
        var hasPlace = access != Access.Handshake && access != Access.Newcomer && TryTakePlace(session.Host);
        try
        {
            // A node that asks who runs here hears it, however many clients there are, and so does an operator who asks what is wrong. They stay among those
            // that greet, and have as little time.
            if (!hasPlace && hello.Incarnation == 0 && !connection.IsLocal)
            {
                _host.RefuseAsOverloaded(connection, 0, $"this node has {_maxConnections} clients, its limit (network.max_connections)");
                return;
            }

            using (var body = new FrameBuffer())
            {
                ack.Encode(body);
                connection.TrySend(FrameType.HelloAck, 0, body.Written);
            }

            connection.FrameLimit = hasPlace ? Limits.FrameBytes : MaxHandshakeBytes;
            if (hasPlace) Admit(session);
            await session.RunAsync(_large);
        }
        finally
        {
            lock (_gate) _clients.Remove(session);
            if (hasPlace) _places.Return(session.Host, 1);
        }
    }

    /// <summary>What the caller may do. Null if that is nothing: it has been told why.</summary>
    private Access? AccessOf(FrameConnection connection, Hello hello)
    {
        if (connection.IsLocal) return Access.Full;
        if (_host.Lifecycle.Cluster is not { Topology.IsSecured: true } cluster) return Access.Open;
        if (hello.AuthProof.IsEmpty && hello.Incarnation != 0) return connection.IsEncrypted ? Access.Newcomer : Access.Handshake;
        var access = Access.Of(cluster, hello.AuthProof.Span, _host.Lifecycle.Node?.Coordinator.TimeMs ?? 0);
        if (access is not null && (connection.IsEncrypted || hello.AuthProof.IsEmpty)) return access;
        if (access is not null)
        {
            var owner = access.Token is { } token ? $"the token {token.Name}" : "a member";
            _log.LogWarning("{Remote} has sent the secret of {Owner} without encryption: whoever reads this network knows it now, so change it", connection.RemoteName, owner);
            ServerReplies.SendError(connection, 0, KvError.Unauthorized, "this secret came without encryption: whoever reads the network knows it now. Change it, and use the whole kvd:// line");
            return null;
        }

        var isEmpty = hello.AuthProof.IsEmpty;
        _host.NoteRefusal(connection.RemoteName, isEmpty ? "it has no token" : "its token was revoked, has ended, or never existed");
        ServerReplies.SendError(connection, 0, KvError.Unauthorized, isEmpty ? "this cluster needs a token: use the kvd:// line that 'sudo kvctl token create NAME' prints on the host of a node. On that host, 'sudo kvctl' needs no token" : "this token was revoked, has ended, or never existed");
        return null;
    }

    /// <summary>With which tokens clients are connected.</summary>
    public IReadOnlyList<TokenUse> UsesOf(ClusterFile cluster)
    {
        List<ClientSession> clients;
        lock (_gate) clients = [.. _clients];
        return [.. clients.Where(client => client.Access.Token is not null).GroupBy(client => client.Access.Token!.Name)
            .Select(uses => new TokenUse(uses.Key, (uint)uses.Count(), (uint)uses.Count(client => client.IsOutdated(cluster))))];
    }

    private void Admit(ClientSession session)
    {
        lock (_gate)
        {
            _handshake.Leave(session.Connection);
            _clients.Add(session);
        }
    }

    /// <summary>
    /// When all places are taken, a host that has less than its part of them gets another one. Then a client of the host with the most has to leave: an idle
    /// one, if there is any, because that costs nobody a request.
    /// </summary>
    private bool TryTakePlace(ulong host)
    {
        if (!_places.TryTake(host, 1)) return false;
        ClientSession? leaving;
        lock (_gate)
        {
            var beyond = _places.Taken - _maxConnections;
            if (beyond <= 0) return true;
            leaving = beyond > MaxLeaving ? null
                : _clients.Where(client => !client.IsLeaving).MaxBy(client => (_places.TakenBy(client.Host), client.Pending == 0, client.Connection.SilentMs));
            leaving?.StopTaking();
        }

        if (leaving is null) _places.Return(host, 1);
        else _ = leaving.GiveWayAsync();
        return leaving is not null;
    }

    private void Sweep()
    {
        List<FrameConnection> ended = [];
        List<FrameConnection> silent = [];
        List<ClientSession> clients;
        lock (_gate)
        {
            clients = [.. _clients];
            ended.AddRange(_handshake.Late(NowMs));
            foreach (var session in _clients)
            {
                var care = CareFor(session.Connection.SilentMs, session.Connection.StalledMs());
                if (care == Care.Close) ended.Add(session.Connection);
                if (care == Care.Ping) silent.Add(session.Connection);
            }
        }

        foreach (var client in clients)
        {
            client.TellTopology(_host.Lifecycle.TopologyVersion);
            client.CountUnread();
            if (_host.Lifecycle.Cluster is { } cluster && !client.Renew(cluster, _host.Lifecycle.Node?.Coordinator.TimeMs ?? 0)) ended.Add(client.Connection);
        }

        _handshakes.Sweep(_clock.BootTimeNs);
        foreach (var connection in silent) connection.TrySend(FrameType.Ping, 0, default);
        foreach (var connection in ended) connection.Dispose();
    }

    /// <summary>What a client's connection needs. Requests under way are no sign of life: one may wait for a minute on a connection that is long gone.</summary>
    internal static Care CareFor(long silentMs, long stalledMs) =>
        silentMs > SilenceBeforeCloseMs || stalledMs > Limits.StalledConnectionMs ? Care.Close : silentMs > Limits.PingAfterMs ? Care.Ping : Care.None;

    /// <summary>The addresses are parsed once for each cluster file.</summary>
    private sealed record KnownMembers(ClusterFile? Cluster, MemberHosts Hosts);

    internal enum Care
    {
        None,
        Ping,
        Close,
    }
}
