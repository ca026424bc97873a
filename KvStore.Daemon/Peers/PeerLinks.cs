using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The connections between this node and the other members. Each peer has one per lane, dialled by the node with the smaller id and used in both directions. A
/// broken connection is redialled with backoff. Frames are never resent.
/// </summary>
/// <param name="self">This node.</param>
/// <param name="identity">The identity of this node's data directory.</param>
/// <param name="first">The cluster file at the start. <see cref="Adopt"/> replaces it.</param>
/// <param name="loops">The event loops that serve the connections.</param>
/// <param name="log">Receives connection failures.</param>
/// <param name="silenceMs">The connections of a peer are closed when it sends no heartbeat for this long, even if TCP reports no error.</param>
internal sealed class PeerLinks(NodeId self, NodeIdentity identity, ClusterFile first, EventLoops loops, ILogger log, int silenceMs,
    PeerTimeouts timeouts = default)
    : IPeerTransport, IDisposable
{
    private static readonly PeerLane[] s_lanes = Enum.GetValues<PeerLane>();

    /// <summary>The first probe comes soon, because a removed node fails its clients' requests until it stops.</summary>
    private static readonly TimeSpan FirstProbeDelay = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan FirstBackoff = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LongestBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan GoodbyeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>A removed member stops by itself. Until then it needs replies for its clients.</summary>
    private static readonly TimeSpan RemovedPeerTimeout = TimeSpan.FromSeconds(5);

    // The dictionary is never changed, only replaced.
    private volatile Dictionary<NodeId, PeerLink> _links = [];
    private volatile ClusterFile _cluster = first;
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stop = new();
    private IPeerListener? _node;
    private PeerHandshake? _handshake;
    private StartCheck? _starts;
    private Timer? _checkTimer;
    private bool _isStarted;

    public bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
    {
        return _links.TryGetValue(to, out var link) && link[lane] is { } connection && connection.TrySend((FrameType)type, requestId, body);
    }

    public long WaitingBytes(NodeId to, PeerLane lane) => _links.TryGetValue(to, out var link) && link[lane] is { } connection ? connection.PendingBytes : 0;

    public bool IsUp(NodeId to, PeerLane lane) => _links.TryGetValue(to, out var link) && link[lane] is not null;

    /// <summary>Sets the receiver of incoming frames. Peers may connect from then on.</summary>
    public void Attach(IPeerListener node)
    {
        _node = node;
        _handshake = new PeerHandshake(self, identity, node.Recovered, loops, timeouts, log);
        _starts = new StartCheck(node, identity, () => _cluster, MemberClient.OverSockets(timeouts), log);
        _links = _cluster.Topology.Members.Where(member => member.Id != self).ToDictionary(member => member.Id, member => new PeerLink(member, _stop.Token));
    }

    /// <summary>Begins to dial the peers with greater ids.</summary>
    public void Start()
    {
        lock (_gate) _isStarted = true;
        Dial(_links.Values);
        _checkTimer = WholeSeconds.Every(CheckLinks);
        _ = ProbeSilentPeersAsync();
    }

    /// <summary>Applies a newer cluster file. New members and those with a new address are dialled. Removed members are disconnected a little later.</summary>
    public void Adopt(ClusterFile newer)
    {
        List<PeerLink> moved, begun;
        lock (_gate)
        {
            _cluster = newer;
            var older = _links;
            var links = newer.Topology.Members.Where(member => member.Id != self).ToDictionary(
                member => member.Id, member =>
                    older.TryGetValue(member.Id, out var link) && IsStillAt(link, member) ? link : new PeerLink(member, _stop.Token));
            begun = _isStarted ? [.. links.Values.Except(older.Values)] : [];
            foreach (var left in older.Values.Where(link => newer.Topology.Find(link.Member.Id) is null))
            {
                left.Leave();
                links.Add(left.Member.Id, left);
            }

            _links = links;
            moved = [.. older.Values.Except(links.Values)];
        }

        Disconnect(moved);
        Dial(begun);

        // Connections are reopened when the cluster has become secured, or has changed its key.
        foreach (var connection in _links.Values.SelectMany(link => link.Connections))
            if (!newer.Takes(connection.Key)) _ = connection.CloseAfterSendingAsync();
    }

    /// <inheritdoc cref="PeerHandshake.Accept"/>
    public PendingPeer? Accept(FrameConnection connection, Hello hello) => _handshake!.Accept(connection, hello, _cluster);

    /// <summary>Receives on an authenticated connection until it ends.</summary>
    public async Task RunAsync(FrameConnection connection, PeerLane lane, AnnouncedStart start)
    {
        if (!await _starts!.TryAdmitAsync(connection, start, _stop.Token)) return;
        var peer = start.Member.Id;
        connection.FrameLimit = Limits.FrameBytes;
        if (!TryPut(connection, peer, lane)) return;

        // Replication completes the writes of all clients. With the share of one client, it would starve on a busy loop.
        if (lane == PeerLane.Log) connection.Prioritize(LinkPriority.High);

        // If a busy loop read heartbeats late, this node would take its peers for down.
        if (lane == PeerLane.Control) connection.Prioritize(LinkPriority.Urgent);
        try
        {
            await FrameReceiver.RunAsync(connection, (in Frame frame) =>
            {
                if (frame.Type == FrameType.Goodbye)
                {
                    _node!.OnPeerGoodbye(peer);
                    return false;
                }

                using var body = FrameBody.Open(frame);
                if (frame.Type == FrameType.Error)
                {
                    var refusal = ErrorReply.Decode(body.Span);
                    if (refusal.Code is not (KvError.Forgot or KvError.Copy or KvError.UnsupportedVersion)) throw new KvPeerException(refusal.Message);
                    _node!.OnRefused(refusal.Code, refusal.Message);
                    return false;
                }

                _node!.OnPeerFrame(peer, (PeerFrame)frame.Type, frame.RequestId, body.Span);
                return true;
            });
        }
        finally
        {
            Remove(connection, peer, lane);
        }
    }

    /// <summary>Tells the peers that their unanswered forwarded requests have no effect. Waits up to a second until the peers close the connections.</summary>
    public void SayGoodbye()
    {
        _stop.Cancel();
        var links = _links.Values.Select(link => link[PeerLane.Log]).OfType<FrameConnection>().ToList();
        foreach (var link in links) link.TrySend(FrameType.Goodbye, 0, default);
        SpinWait.SpinUntil(() => links.TrueForAll(link => link.IsClosed), GoodbyeTimeout);
    }

    public void Dispose()
    {
        _stop.Cancel();
        _checkTimer?.Dispose();
        foreach (var connection in _links.Values.SelectMany(link => link.Connections)) connection.Dispose();
        _stop.Dispose();
    }

    private void Dial(IEnumerable<PeerLink> links)
    {
        foreach (var link in links.Where(link => IsDialled(link.Member)))
            foreach (var lane in s_lanes) _ = DialForeverAsync(link, lane);
    }

    private bool IsDialled(ClusterMember member) => member.Id.CompareTo(self) > 0;

    /// <summary>A peer's address matters only to the node that dials it.</summary>
    private bool IsStillAt(PeerLink link, ClusterMember member) => link.Member.Address == member.Address || !IsDialled(member);

    /// <summary>Returns false if the peer was removed meanwhile, or the connection uses a retired key.</summary>
    private bool TryPut(FrameConnection connection, NodeId peer, PeerLane lane)
    {
        FrameConnection? old;
        lock (_gate)
        {
            if (!_links.TryGetValue(peer, out var link) || !_cluster.Takes(connection.Key)) return false;
            old = link[lane];
            link[lane] = connection;
        }

        if (old is not null) _node!.OnPeerLane(peer, lane, false);
        old?.Dispose();
        _node!.OnPeerLane(peer, lane, true);
        return true;
    }

    private void CheckLinks()
    {
        CloseDeadLinks();
        foreach (var link in _links.Values)
        {
            var problem = DnsCache.Shared.ProblemOf(link.Member.Address);
            if (problem.Length > 0 && problem != link.DnsProblem)
                log.LogWarning("new connections to {Peer} are delayed or fail, because {Problem}", link.Member.Name, problem);
            link.DnsProblem = problem;
        }
    }

    /// <summary>
    /// Closes connections that TCP has not given up yet. TCP keeps a connection to a vanished host for many minutes. After a network fault, it waits about as
    /// long as the fault lasted before it retransmits. Heartbeats flow on the control lane all the time, so silence there shows the failure, and a new
    /// connection works at once.
    /// </summary>
    private void CloseDeadLinks()
    {
        Disconnect(TakeLeft());
        foreach (var link in _links.Values)
        {
            var control = link[PeerLane.Control];

            // A peer sends nothing before it has admitted this node, and its probe for that may take a while.
            var checkMs = link.IsHeard ? 0 : timeouts.Handshake.TotalMilliseconds;
            var isSilent = control?.SilentMs > silenceMs + checkMs;
            foreach (var connection in link.Connections)
                if (isSilent || (connection != control && connection.StalledMs() > Limits.StalledConnectionMs)) connection.Dispose();
        }
    }

    /// <summary>Takes the links of removed members that have timed out or closed their connections.</summary>
    private List<PeerLink> TakeLeft()
    {
        lock (_gate)
        {
            var left = _links.Values.Where(link => link.LeftAtMs is { } atMs
                && (!link.Connections.Any() || Environment.TickCount64 - atMs > RemovedPeerTimeout.TotalMilliseconds)).ToList();
            if (left.Count > 0) _links = _links.Values.Except(left).ToDictionary(link => link.Member.Id);
            return left;
        }
    }

    /// <summary>Closes links that were taken out of the table.</summary>
    private void Disconnect(List<PeerLink> links)
    {
        foreach (var link in links)
        {
            link.Dispose();
            foreach (var lane in s_lanes)
            {
                if (link[lane] is not { } connection) continue;
                _node!.OnPeerLane(link.Member.Id, lane, false);
                _ = connection.CloseAfterSendingAsync();
            }
        }
    }

    private void Remove(FrameConnection connection, NodeId peer, PeerLane lane)
    {
        lock (_gate)
        {
            if (!_links.TryGetValue(peer, out var link) || link[lane] != connection) return;
            link[lane] = null;
        }

        _node!.OnPeerLane(peer, lane, false);
    }

    /// <summary>
    /// No peer dials a node that was removed while it was down. So the node probes the peers that should have dialled
    /// it. Any of them can tell it, so it asks one in each round.
    /// </summary>
    private async Task ProbeSilentPeersAsync()
    {
        var schedule = new ProbeSchedule(probesPerRound: 1);
        try
        {
            await Task.Delay(FirstProbeDelay, _stop.Token);
            while (true)
            {
                var links = _links;
                var silent = links.Values.Where(link => !IsDialled(link.Member) && link[PeerLane.Control] is null);
                foreach (var member in schedule.NextRound(silent.Select(link => link.Member)))
                    _ = ProbeAsync(links[member.Id]);
                await Task.Delay(WholeSeconds.UntilNext, _stop.Token);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
        {
            // The node stops.
        }

        async Task ProbeAsync(PeerLink link)
        {
            if (await TryDialAsync(link, lane: null) is null) schedule.OnAnswered();
        }
    }

    /// <summary>Runs a connection until it ends or fails to open, and returns the reason.</summary>
    /// <param name="lane">Null only checks whether the peer would accept this node.</param>
    private async Task<Exception?> TryDialAsync(PeerLink link, PeerLane? lane)
    {
        try
        {
            // A peer that is down, starts or is overloaded gets one attempt at a time, and not one for each lane.
            if (lane is not (null or PeerLane.Control)) await link.ControlOpened.WaitAsync(link.Ended);
            await DialAsync(link.Member, lane, link.Ended);
            return null;
        }
        catch (Exception e)
        {
            if (e is KvException { Code: KvError.Removed }) _node!.OnRefused(KvError.Removed, e.Message);
            return e;
        }
    }

    private async Task DialForeverAsync(PeerLink link, PeerLane lane)
    {
        var member = link.Member;
        var backoff = new Backoff(FirstBackoff, LongestBackoff);
        string? lastReason = null;
        while (!link.Ended.IsCancellationRequested)
        {
            var (started, cluster) = (Environment.TickCount64, _cluster);

            // The link is redialled after any failure. An unusual failure is logged once.
            var end = await TryDialAsync(link, lane);
            if (end is not null && !IsOrdinary(end) && end.Message != lastReason)
                log.LogWarning("the connection to {Peer} at {Address} ended: {Reason}", member.Name, member.Address, end.Message);
            lastReason = end?.Message;

            // The backoff starts again after a long-lived connection, and after a change of the cluster file, which may have brought a new key.
            if (Environment.TickCount64 - started > 5_000 || _cluster != cluster) backoff.Reset();

            // A peer that replays its log may be ready at any moment, and a quorum may need it.
            if (end is KvException { Code: KvError.Starting }) backoff.Reset();
            try
            {
                await Task.Delay(backoff.Next(), link.Ended);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    /// <summary>Failures that are expected while a peer is down, starting or joining are not logged.</summary>
    private static bool IsOrdinary(Exception end) => end is SocketException or IOException or InvalidOperationException or OperationCanceledException
        or KvException { Code: KvError.Unreachable or KvError.Cancelled or KvError.NotInitialized or KvError.Starting };

    private async Task DialAsync(ClusterMember member, PeerLane? lane, CancellationToken ended)
    {
        var (connection, start) = await _handshake!.DialAsync(member, lane, _cluster, ended);
        using (connection)
        {
            if (lane is { } wanted) await RunAsync(connection, wanted, start);
        }
    }
}
