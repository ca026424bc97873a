using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Framing;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Peers;

/// <summary>The links of nodes whose cluster changes, on loopback. Their ids are above 100, as in a cluster that has seen many nodes.</summary>
internal sealed class PeerLinksTests
{
    private readonly List<Node> _nodes = [];

    [TearDown]
    public void End()
    {
        foreach (var node in _nodes) node.Dispose();
        _nodes.Clear();
    }

    [Test]
    [Slow]
    public void Members_that_come_are_linked_and_those_that_go_are_cut_off()
    {
        Node[] three = [Make(101), Make(205), Make(310)];
        var first = Topology.Form(1, 16, [.. three.Select(node => node.Member)]);
        foreach (var node in three) node.Start(first);
        Eventually.Holds(() => AreLinked(three));

        var fourth = Make(311);
        var second = first.Next([.. three.Append(fourth).Select(node => node.Member)]);
        foreach (var node in three) node.Links.Adopt(FileOf(second));
        fourth.Start(second);
        Eventually.Holds(() => AreLinked([.. three, fourth]));
        three[0].Links.TrySend(fourth.Member.Id, PeerLane.Log, PeerFrame.Status, 7, "hello"u8).ShouldBeTrue();
        Eventually.Holds(() => fourth.Heard.ContainsKey((three[0].Member.Id, 7)));
        three[0].Ups.ShouldBe(9, "the links of those that stay are left alone");

        // The second goes. It still knows the others, and its calls are refused.
        Node[] left = [three[0], three[2], fourth];
        ClusterMember[] members = [.. left.Select(node => node.Member)];
        var third = second.Next(members, Placement.Place(members, 16));
        foreach (var node in left) node.Links.Adopt(FileOf(third));
        left[0].Links.TrySend(three[1].Member.Id, PeerLane.Log, PeerFrame.Status, 8, "for your clients"u8).ShouldBeTrue();
        Eventually.Holds(() => three[1].Heard.ContainsKey((left[0].Member.Id, 8)));
        Eventually.Holds(() => three[1].Up.Count == 0);
        Eventually.Holds(() => left.All(node => node.Refused > 0 || node == three[0]));
        three[1].Up.ShouldBeEmpty();
        left.Any(node => node.Links.TrySend(three[1].Member.Id, PeerLane.Control, PeerFrame.Status, 0, default)).ShouldBeFalse();
        AreLinked(left).ShouldBeTrue();
    }

    [Test]
    public void A_member_that_moved_is_dialled_at_its_new_address()
    {
        Node[] nodes = [Make(1), Make(2), Make(3)];
        var first = Topology.Form(1, 16, [.. nodes.Select(node => node.Member)]);
        foreach (var node in nodes) node.Start(first);
        Eventually.Holds(() => AreLinked(nodes));

        _nodes.Remove(nodes[2]);
        nodes[2].Dispose();
        var moved = Make(3);
        var second = first.Next([nodes[0].Member, nodes[1].Member, moved.Member]);
        foreach (var node in (Node[])[nodes[0], nodes[1]]) node.Links.Adopt(FileOf(second));
        moved.Start(second);
        Eventually.Holds(() => AreLinked([nodes[0], nodes[1], moved]));
    }

    [Test]
    public void A_peer_that_refuses_is_dialled_on_the_control_lane_alone()
    {
        Node[] nodes = [Make(1), Make(2), Make(3)];
        var topology = Topology.Form(1, 16, [.. nodes.Select(node => node.Member)]);
        nodes[2].Start(Topology.Form(2, 16, [.. nodes.Select(node => node.Member)]));
        nodes[0].Start(topology);
        Eventually.Holds(() => nodes[2].Refused >= 3);
        nodes[2].DialledLanes.ShouldAllBe(lane => lane == PeerLane.Control);
    }

    [Test]
    public void A_link_is_not_closed_as_silent_while_the_peer_may_still_be_admitting_this_node()
    {
        Node[] nodes = [Make(1), Make(2), Make(3)];
        var topology = Topology.Form(1, 16, [.. nodes.Select(node => node.Member)]);
        foreach (var node in nodes[1..]) node.Start(topology);
        nodes[0].Start(topology, silenceMs: 1);
        Eventually.Holds(() => AreLinked(nodes));

        // The second node is heard, falls silent, and is redialled. The third has not sent anything yet.
        Eventually.Holds(() => SendHeartbeat() && nodes[0].Heard.Count >= 3);
        Eventually.Holds(() => nodes[1].Ups >= 9);
        nodes[2].Ups.ShouldBe(6);

        bool SendHeartbeat() => nodes[1].Links.TrySend(
            nodes[0].Member.Id, PeerLane.Control, PeerFrame.Heartbeat, (ulong)Environment.TickCount64, default);
    }

    private Node Make(int id)
    {
        var node = new Node(id);
        _nodes.Add(node);
        return node;
    }

    private static bool AreLinked(Node[] nodes) => nodes.All(node => node.Up.Count == 3 * (nodes.Length - 1));

    private static ClusterFile FileOf(Topology topology) => new(topology, new byte[ClusterFile.SecretBytes]);

    /// <summary>A port and the links behind it.</summary>
    private sealed class Node : IPeerListener, IDisposable
    {
        private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        private readonly CancellationTokenSource _stop = new();
        private readonly EventLoops _loops = new(1, e => throw e);

        /// <summary>For each lane, how often it came up minus how often it went down. This does not depend on the order of the reports.</summary>
        private readonly ConcurrentDictionary<(NodeId, PeerLane), int> _connections = [];
        private PeerLinks? _links;
        private int _ups;
        private int _refused;

        public Node(int id)
        {
            _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
            _listener.Listen();
            Member = new ClusterMember { Id = new NodeId((ushort)id), Name = $"n{id}", Address = $"{_listener.LocalEndPoint}", Incarnation = (ulong)id };
        }

        public ClusterMember Member { get; }

        public PeerLinks Links => _links!;

        public List<(NodeId, PeerLane)> Up => [.. _connections.Where(lane => lane.Value > 0).Select(lane => lane.Key)];

        public ConcurrentDictionary<(NodeId From, ulong RequestId), bool> Heard { get; } = [];

        public ConcurrentQueue<PeerLane> DialledLanes { get; } = [];

        /// <summary>How often a lane came up.</summary>
        public int Ups => _ups;

        /// <summary>Calls of strangers.</summary>
        public int Refused => _refused;

        public void Start(Topology topology, int silenceMs = 60_000)
        {
            _links = new PeerLinks(
                Member.Id, new NodeIdentity(Member.Incarnation, 1), FileOf(topology), _loops, NullLogger.Instance,
                silenceMs, new PeerTimeouts(10_000));
            _links.Attach(this);
            _ = AcceptLoop.RunAsync(_listener, socket => _ = ServeAsync(new FrameConnection(socket, _loops.Serve)), NullLogger.Instance, _stop.Token);
            _links.Start();
        }

        public void OnPeerFrame(NodeId from, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body) => Heard[(from, requestId)] = true;

        public void OnPeerLane(NodeId peer, PeerLane lane, bool up)
        {
            if (up) Interlocked.Increment(ref _ups);
            var change = up ? 1 : -1;
            _connections.AddOrUpdate((peer, lane), change, (_, count) => count + change);
        }

        public void OnPeerGoodbye(NodeId peer)
        {
        }

        public Lsn Recovered => default;

        public bool HasMet(NodeId peer, ulong boot) => true;

        public string? RefusalOf(NodeId peer, ulong boot, Lsn recovered) => null;

        public void OnRefused(KvError reason, string message) => throw new InvalidOperationException(message);

        public void Dispose()
        {
            _stop.Cancel();
            _listener.Dispose();
            _links?.Dispose();
            _loops.Dispose();
        }

        private async Task ServeAsync(FrameConnection connection)
        {
            PendingPeer? peer = null;
            await FrameReceiver.RunAsync(connection, (in Frame frame) =>
            {
                using var body = FrameBody.Open(frame);
                var hello = Hello.Decode(body.Span);
                DialledLanes.Enqueue((PeerLane)hello.Lane);
                peer = Links.Accept(connection, hello);
                return false;
            });
            if (peer is not null)
            {
                await FrameReceiver.RunAsync(connection, (in Frame _) => false);
                await Links.RunAsync(connection, peer.Lane, peer.Start);
            }
            else Interlocked.Increment(ref _refused);
            await connection.CloseAfterSendingAsync();
        }
    }
}
