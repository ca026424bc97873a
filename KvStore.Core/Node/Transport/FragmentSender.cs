using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// Sends requests, replies and log entries to peers. Large frames go in fragments on the bulk lane, so that small ones need not wait behind them. A window
/// limits the bytes in flight. The peer's <see cref="FragmentReceiver"/> reassembles the frames. Any thread.
/// </summary>
/// <remarks>
/// If a frame is interrupted, all of it is lost, as on any lane. A fragment has, little-endian: u8 type and u64 request id of the frame, u32 frame length, u32
/// offset, and the bytes. The request id of the fragment itself is the frame's sequence number.
/// </remarks>
/// <param name="transport">Sends the fragments, and frames that are not large.</param>
/// <param name="clock">Measures how long a peer has been silent.</param>
/// <param name="firstNumber">Greater than the numbers of earlier starts.</param>
/// <param name="appendBytes">
/// The size of entries that go to a follower together, see <see cref="NodeOptions.MaxAppendBytes"/>. The other sizes follow from it.
/// </param>
/// <param name="queueBytes">The limit of each peer's <see cref="FragmentQueue"/>.</param>
internal sealed class FragmentSender(
    IPeerTransport transport, IClock clock, ulong firstNumber, int appendBytes, long queueBytes = FragmentQueue.MaxBytes)
{
    public const int HeadBytes = 1 + 8 + 4 + 4;

    /// <summary>Requests and replies of clients are fragmented above this size, because thousands of them can be in flight at once.</summary>
    public const int SmallBytes = 16 << 10;

    /// <summary>
    /// The backlog of the log lane above which a small read reply is refused. A client can retry a read, but log entries and replies to writes must get
    /// through.
    /// </summary>
    private const long MaxWaitingBytes = 16L << 20;

    /// <summary>The size of a reply without its values.</summary>
    private const int MaxOverheadBytes = 128 << 10;

    /// <summary>A frame is given up if the peer acknowledges nothing for this long.</summary>
    private const long SilenceNs = 10_000_000_000;

    /// <summary>How many bytes may be in flight to a peer. A heartbeat on the same link waits for at most this much.</summary>
    private readonly int _windowBytes = 4 * appendBytes;

    private readonly byte[] _fragment = new byte[HeadBytes + (appendBytes / 4)];
    private readonly Dictionary<NodeId, FragmentQueue> _queues = [];
    private readonly Queue<(PeerFrame Type, ulong RequestId)> _lost = new();
    private readonly Lock _gate = new();

    /// <summary>The node's own frames above this size go in fragments. Appends of several entries are always smaller, so that they stay in order.</summary>
    public int LargeBytes { get; } = 2 * appendBytes;

    /// <summary><see cref="Tick"/> calls this for each large frame that did not arrive, or may not have arrived.</summary>
    public Action<PeerFrame, ulong>? Lost { get; set; }

    /// <summary>
    /// Sends a frame. A large body is taken out of its buffer. False if no byte of the frame will be sent. True does not promise that it arrives. A
    /// frame with the same type and request id as one that is in flight is not sent again.
    /// </summary>
    public bool TrySend(NodeId to, PeerFrame type, ulong requestId, ByteBuffer body) =>
        body.Length <= LargeBytes
            ? transport.TrySend(to, PeerLane.Log, type, requestId, body.Written)
            : SendInFragments(to, type, requestId, null, body) == KvError.None;

    /// <summary>Sends a request or a read reply of a client. Clients share the queue fairly, so a client that sends much delays only itself.</summary>
    /// <returns>None, or why no byte of the frame will be sent: TooLarge, Overloaded if too much waits, Unavailable if the lane is down.</returns>
    public KvError Send(NodeId to, PeerFrame type, ulong requestId, ByteBuffer body, in ClientAddress client)
    {
        if (body.Length > SmallBytes) return SendInFragments(to, type, requestId, client, body);
        if (type == PeerFrame.ForwardReply && transport.WaitingBytes(to, PeerLane.Log) > MaxWaitingBytes) return KvError.Overloaded;
        return transport.TrySend(to, PeerLane.Log, type, requestId, body.Written) ? KvError.None : KvError.Unavailable;
    }

    /// <summary>
    /// As <see cref="TrySend(NodeId, PeerFrame, ulong, ByteBuffer)"/>, but always in fragments, and without a copy. The caller must not change the two parts of
    /// the body afterwards.
    /// </summary>
    public bool TrySendLarge(NodeId to, PeerFrame type, ulong requestId, ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> rest) =>
        Send(to, new FragmentedFrame(type, requestId, null, head, rest)) == KvError.None;

    /// <summary>The largest size of values that can be sent to a peer for a client now. Small values are always allowed.</summary>
    public int CapacityFor(NodeId to, in ClientAddress client)
    {
        lock (_gate)
            return (int)Math.Max(SmallBytes, (_queues.TryGetValue(to, out var queue) ? queue.CapacityFor(client) : queueBytes) - MaxOverheadBytes);
    }

    /// <summary>Whether the link is overloaded, and a request of this size would wait too long behind those of its host.</summary>
    public bool IsBacklogged(NodeId to, in ClientAddress client, int bytes)
    {
        if (bytes <= SmallBytes) return false;
        lock (_gate) return _queues.TryGetValue(to, out var queue) && queue.IsBacklogged(client.Host, clock.BootTimeNs);
    }

    /// <summary>Whether a large frame waits or is in flight. Then callers need not copy it again.</summary>
    public bool Holds(NodeId to, PeerFrame type, ulong requestId)
    {
        lock (_gate) return _queues.TryGetValue(to, out var queue) && queue.Holds(type, requestId);
    }

    /// <summary>Takes the peer's acknowledgement of the first bytes of a frame.</summary>
    public void OnAck(NodeId from, ulong number, ReadOnlySpan<byte> body)
    {
        if (body.Length < sizeof(uint)) return;
        lock (_gate)
        {
            if (!_queues.TryGetValue(from, out var queue) || !queue.OnArrived(number, BinaryPrimitives.ReadUInt32LittleEndian(body))) return;
            queue.LastProgressNs = clock.BootTimeNs;
            if (!TryAdvance(from, queue)) LoseAll(queue);
        }
    }

    /// <summary>The bulk lane to a peer is down, and what was in flight is lost.</summary>
    public void OnPeerLost(NodeId peer)
    {
        lock (_gate)
        {
            if (_queues.TryGetValue(peer, out var queue)) LoseAll(queue);
        }
    }

    /// <summary>Gives up frames that make no progress, and reports lost ones.</summary>
    public void Tick()
    {
        List<(PeerFrame Type, ulong RequestId)> lost;
        lock (_gate)
        {
            var now = clock.BootTimeNs;
            foreach (var queue in _queues.Values)
                if (!queue.IsEmpty && now - queue.LastProgressNs > SilenceNs) LoseAll(queue);
            if (_lost.Count == 0) return;
            lost = [.. _lost];
            _lost.Clear();
        }

        foreach (var (type, requestId) in lost) Lost?.Invoke(type, requestId);
    }

    private KvError SendInFragments(NodeId to, PeerFrame type, ulong requestId, ClientAddress? client, ByteBuffer body)
    {
        var bytes = body.HandOver();
        return Send(to, new FragmentedFrame(type, requestId, client, bytes.Memory, rented: bytes));
    }

    private KvError Send(NodeId to, FragmentedFrame frame)
    {
        lock (_gate)
        {
            if (!_queues.TryGetValue(to, out var queue)) _queues.Add(to, queue = new FragmentQueue(firstNumber, queueBytes));
            var isHeld = queue.Holds(frame.Name.Type, frame.Name.RequestId);
            var isTooLarge = frame.Length > Limits.FrameBytes;
            if (isHeld || isTooLarge || !queue.TryAdd(frame, clock.BootTimeNs))
            {
                frame.Release();
                return isHeld ? KvError.None : isTooLarge ? KvError.TooLarge : KvError.Overloaded;
            }

            if (queue.BytesInFlight == 0) queue.LastProgressNs = clock.BootTimeNs;
            if (TryAdvance(to, queue)) return KvError.None;

            // The peer cannot use a frame without its last fragment. A frame that was sent completely may have arrived.
            LoseAll(queue, frame.IsSent ? null : frame);
            return frame.IsSent ? KvError.None : KvError.Unavailable;
        }
    }

    /// <summary>False if the lane is down.</summary>
    private bool TryAdvance(NodeId to, FragmentQueue queue)
    {
        while (queue.BytesInFlight < _windowBytes && queue.Next() is { } frame)
            if (!TrySendFragment(to, queue, frame)) return false;
        return true;
    }

    private bool TrySendFragment(NodeId to, FragmentQueue queue, FragmentedFrame frame)
    {
        var fragment = _fragment.AsSpan();
        var bytes = Math.Min(fragment.Length - HeadBytes, frame.Length - frame.Sent);
        fragment[0] = (byte)frame.Name.Type;
        BinaryPrimitives.WriteUInt64LittleEndian(fragment[1..], frame.Name.RequestId);
        BinaryPrimitives.WriteUInt32LittleEndian(fragment[9..], (uint)frame.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(fragment[13..], (uint)frame.Sent);
        frame.CopyNext(fragment.Slice(HeadBytes, bytes));
        if (!transport.TrySend(to, PeerLane.Bulk, PeerFrame.Fragment, frame.Number, fragment[..(HeadBytes + bytes)])) return false;
        queue.OnSent(frame, bytes);
        return true;
    }

    /// <param name="unsent">A frame that is not reported as lost, because its sender learns that it was not sent.</param>
    private void LoseAll(FragmentQueue queue, FragmentedFrame? unsent = null)
    {
        foreach (var name in queue.LoseAll())
            if (name != unsent?.Name) _lost.Enqueue(name);
    }
}
