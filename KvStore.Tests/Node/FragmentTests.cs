using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Large frames between two nodes, over a lane that breaks, repeats, and delivers what an older connection had left.</summary>
internal sealed class FragmentTests
{
    private const int AppendBytes = 1 << 10;
    private static readonly NodeId Peer = new(2);

    [Test]
    public void Every_frame_arrives_whole_once_and_in_order_or_is_reported_lost([Range(1, 40)] int seed)
    {
        var random = new Prng((ulong)seed);
        var lane = new Lane();
        var sent = new Dictionary<ulong, byte[]>();
        for (var step = 0; step < 400; step++)
        {
            if (random.Chance(1, 8))
            {
                var id = (ulong)sent.Count + 1;
                var body = Records.Value(random, random.Next((2 * AppendBytes) + 1, 20 * AppendBytes));
                if (lane.TrySend(id, body)) sent.Add(id, body);
            }

            if (random.Chance(1, 60)) lane.Break(keepsLast: random.Next(4));
            lane.Deliver(random.Next(6), repeats: random.Chance(1, 4));
        }

        lane.DeliverAll();
        lane.Sender.Tick();
        lane.Arrived.Select(frame => frame.Id).ShouldBe(lane.Arrived.Select(frame => frame.Id).Distinct().Order());
        foreach (var (id, body) in lane.Arrived) body.ShouldBe(sent[id]);
        lane.Arrived.Select(frame => frame.Id).Concat(lane.Lost).ToHashSet().SetEquals(sent.Keys).ShouldBeTrue();
        lane.Arrived.ShouldNotBeEmpty();
    }

    [Test]
    public void No_more_than_the_window_is_in_flight()
    {
        var lane = new Lane();
        lane.TrySend(1, new byte[100 * AppendBytes]).ShouldBeTrue();
        lane.BytesInFlight.ShouldBeInRange(4 * AppendBytes, 5 * AppendBytes);
    }

    [Test]
    public void Frames_of_a_client_do_not_wait_for_all_those_of_another()
    {
        var lane = new Lane();
        for (var id = 1UL; id <= 20; id++) lane.TrySend(id, new byte[20 * AppendBytes], new ClientAddress(1, 1)).ShouldBeTrue();
        lane.TrySend(100, new byte[20 * AppendBytes], new ClientAddress(1, 2)).ShouldBeTrue();
        lane.TrySend(200, new byte[20 * AppendBytes], new ClientAddress(2, 1)).ShouldBeTrue();
        lane.TrySend(300, new byte[20 * AppendBytes]).ShouldBeTrue();
        lane.DeliverAll();
        lane.Arrived.Count.ShouldBe(23);
        lane.Arrived.Take(7).Select(frame => frame.Id).ShouldBe([1UL, 2UL, 300UL, 200UL, 100UL, 3UL, 4UL]);
    }

    [Test]
    public void Answers_that_wait_leave_room_for_other_clients_and_for_the_nodes_own_entries()
    {
        const int mib = 1 << 20;
        var lane = new Lane();
        var (greedy, other, id) = (new ClientAddress(1, 1), new ClientAddress(2, 1), 0UL);
        while (lane.TrySend(++id, new byte[4 * mib], greedy))
        {
        }

        id.ShouldBe(17UL);
        lane.Sender.CapacityFor(Peer, greedy).ShouldBe(FragmentSender.SmallBytes);
        lane.Sender.CapacityFor(Peer, other).ShouldBeInRange(31 * mib, 32 * mib);
        lane.TrySend(100, new byte[16 * mib], other).ShouldBeTrue();
        for (var entry = 200UL; entry < 204; entry++) lane.TrySend(entry, new byte[16 * mib]).ShouldBeTrue();
        lane.TrySend(204, new byte[16 * mib]).ShouldBeFalse();
        lane.Break(keepsLast: 0);
        lane.Sender.CapacityFor(Peer, greedy).ShouldBeInRange(63 * mib, 64 * mib);
    }

    /// <summary>The sender may then send it to another node. A write would otherwise take effect twice.</summary>
    [Test]
    public void What_is_refused_never_arrives([Range(0, 12)] int fragmentsBeforeTheEnd)
    {
        var lane = new Lane { FragmentsLeft = fragmentsBeforeTheEnd };
        var isTaken = lane.TrySend(1, new byte[(2 * AppendBytes) + 1]);
        lane.DeliverAll();
        lane.Sender.Tick();
        (lane.Arrived.Count, lane.Lost.Count).ShouldBe(isTaken ? (1, 0) : (0, 0));
    }

    [Test]
    public void What_is_in_flight_is_not_sent_again()
    {
        var lane = new Lane();
        lane.TrySend(1, new byte[10 * AppendBytes]).ShouldBeTrue();
        lane.TrySend(1, new byte[10 * AppendBytes]).ShouldBeTrue();
        lane.DeliverAll();
        lane.Arrived.Count.ShouldBe(1);
        lane.TrySend(1, new byte[10 * AppendBytes]).ShouldBeTrue();
        lane.DeliverAll();
        lane.Arrived.Count.ShouldBe(2);
    }

    /// <summary>Log entries and answers to writes are on that lane, and would be refused.</summary>
    [TestCase(0, 1000, PeerLane.Log)]
    [TestCase(17 << 20, 1000, null)]
    [TestCase(17 << 20, 20_000, PeerLane.Bulk)]
    public void What_clients_read_does_not_fill_the_lane_of_the_log(int waitingBytes, int bytes, PeerLane? taken)
    {
        var transport = new BusyTransport(waitingBytes);
        var sender = new FragmentSender(transport, new SimClock(new SimWorld(1)), 7, AppendBytes);
        var answer = new ByteBuffer();
        answer.Append(new byte[bytes]);
        sender.Send(Peer, PeerFrame.ForwardReply, 1, answer, new ClientAddress(1, 1)).ShouldBe(taken is null ? KvError.Overloaded : KvError.None);
        transport.Taken.ShouldBe(taken);
    }

    /// <summary>The requesting node may retry soon. If the lane were full, that would do harm.</summary>
    [Test]
    public void An_answer_for_which_the_lane_is_down_is_not_refused_as_overloaded()
    {
        var lane = new Lane { FragmentsLeft = 0 };
        var answer = new ByteBuffer();
        answer.Append(new byte[20_000]);
        lane.Sender.Send(Peer, PeerFrame.ForwardReply, 1, answer, new ClientAddress(1, 1)).ShouldBe(KvError.Unavailable);
    }

    [TestCase(3, true)]
    [TestCase(40, false)]
    public void A_host_is_backlogged_while_many_of_its_requests_have_waited_long(int requests, bool isAdmitted)
    {
        var (lane, body) = (new Lane(), new byte[Math.Max(20_000, 5 * AppendBytes)]);
        for (var n = 0; n < requests; n++) lane.TrySend((ulong)n, body, new ClientAddress(1, 1)).ShouldBeTrue();
        IsBacklogged(host: 1, body.Length).ShouldBeFalse();

        lane.World.RunFor(4_500_000_000);
        IsBacklogged(host: 1, body.Length).ShouldBeFalse("this may be a burst");
        lane.World.RunFor(500_000_000);
        IsBacklogged(host: 1, body.Length).ShouldBe(!isAdmitted);
        IsBacklogged(host: 1, 100).ShouldBeFalse();
        IsBacklogged(host: 2, body.Length).ShouldBeFalse();

        lane.DeliverAll();
        lane.Arrived.Count.ShouldBe(requests);
        IsBacklogged(host: 1, body.Length).ShouldBeFalse();

        bool IsBacklogged(ulong host, int bytes) => lane.Sender.IsBacklogged(Peer, new ClientAddress(host, 2), bytes);
    }

    private sealed class BusyTransport(long waitingBytes) : IPeerTransport
    {
        public PeerLane? Taken { get; private set; }

        public bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
        {
            Taken = lane;
            return true;
        }

        public long WaitingBytes(NodeId to, PeerLane lane) => waitingBytes;
    }

    /// <summary>Both directions of the bulk lane between two nodes.</summary>
    private sealed class Lane : IPeerTransport
    {
        private readonly Queue<(PeerFrame Type, ulong Id, byte[] Body)> _frames = new();
        private readonly FragmentReceiver _receiver;

        public Lane()
        {
            Sender = new FragmentSender(this, new SimClock(World), 7, AppendBytes) { Lost = (_, id) => Lost.Add(id) };
            _receiver = new FragmentReceiver(this, (_, _, id, frame) =>
            {
                Arrived.Add((id, frame.Span.ToArray()));
                frame.Release();
            });
        }

        public SimWorld World { get; } = new(1);

        public FragmentSender Sender { get; }

        public List<(ulong Id, byte[] Body)> Arrived { get; } = [];

        public List<ulong> Lost { get; } = [];

        public int BytesInFlight => _frames.Sum(frame => frame.Body.Length);

        /// <summary>How many chunks the lane takes before it is down.</summary>
        public int FragmentsLeft { get; set; } = int.MaxValue;

        public bool TrySend(ulong id, byte[] body, ClientAddress? client = null)
        {
            var buffer = new ByteBuffer();
            buffer.Append(body);
            return client is { } address
                ? Sender.Send(Peer, PeerFrame.Forward, id, buffer, address) == KvError.None
                : Sender.TrySend(Peer, PeerFrame.Forward, id, buffer);
        }

        public bool TrySend(NodeId to, PeerLane lane, PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
        {
            lane.ShouldBe(PeerLane.Bulk);
            if (type == PeerFrame.Fragment && --FragmentsLeft < 0) return false;
            _frames.Enqueue((type, requestId, body.ToArray()));
            return true;
        }

        /// <summary>Both ends are notified. Frames that the old connection had already received are handled afterwards.</summary>
        public void Break(int keepsLast)
        {
            var late = _frames.Take(keepsLast).ToList();
            _frames.Clear();
            Sender.OnPeerLost(Peer);
            _receiver.OnPeerLost(Peer);
            foreach (var frame in late) _frames.Enqueue(frame);
        }

        public void DeliverAll()
        {
            while (Deliver(100, repeats: false) > 0)
            {
            }
        }

        public int Deliver(int count, bool repeats)
        {
            var delivered = 0;
            for (; delivered < count && _frames.TryDequeue(out var frame); delivered++)
            {
                Take(frame);
                if (repeats) Take(frame);
            }

            return delivered;
        }

        private void Take((PeerFrame Type, ulong Id, byte[] Body) frame)
        {
            if (frame.Type == PeerFrame.Fragment) _receiver.Receive(Peer, frame.Id, frame.Body);
            else Sender.OnAck(Peer, frame.Id, frame.Body);
        }
    }
}
