using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Transport;

/// <summary>
/// Sends requests, replies and log entries to peers. Large frames go in pieces on the bulk lane, so that others need not wait behind them. Only a limited
/// part is under way. The peer's <see cref="FragmentReceiver"/> assembles them. Any thread.
/// </summary>
/// <remarks>
/// If a frame breaks off, all of it is lost, as on any lane. Each piece, little-endian: u8 type and u64 request id of the frame, u32 its length, u32
/// where the piece begins, the bytes. The request id of the pieces is the number of the frame, which only rises.
/// </remarks>
/// <param name="transport">Sends the pieces, and frames that are not large.</param>
/// <param name="clock">Says how long a peer has been silent.</param>
/// <param name="firstNumber">Greater than the numbers of earlier starts.</param>
/// <param name="appendBytes">The size of entries that go to a follower together, see <see cref="NodeOptions.MaxAppendBytes"/>. The other sizes follow from it.</param>
internal sealed class FragmentSender(IPeerTransport transport, IClock clock, ulong firstNumber, int appendBytes)
{
    public const int HeadBytes = 1 + 8 + 4 + 4;

    /// <summary>What clients ask and hear goes in pieces above this size: thousands of them can be on their way at the same time.</summary>
    public const int SmallBytes = 16 << 10;

    /// <summary>
    /// How many bytes may wait on the lane of the log when a small answer joins them. Clients ask again; log entries, and answers to writes, must find room.
    /// </summary>
    private const long MaxWaitingBytes = 16L << 20;

    /// <summary>What a reply has beside its values.</summary>
    private const int MaxOverheadBytes = 128 << 10;

    /// <summary>If a peer accepts nothing for this long, it gets nothing more of the frame.</summary>
    private const long SilenceNs = 10_000_000_000;

    /// <summary>How many bytes may be under way to a peer. A heartbeat on the same link waits for at most this much.</summary>
    private readonly int _windowBytes = 4 * appendBytes;

    private readonly byte[] _fragment = new byte[HeadBytes + (appendBytes / 4)];
    private readonly Dictionary<NodeId, FragmentQueue> _lines = [];
    private readonly Queue<(PeerFrame Type, ulong RequestId)> _lost = new();
    private readonly Lock _gate = new();

    /// <summary>The node's own frames above this size go in pieces. Appends of several entries are always smaller, so that they stay in order.</summary>
    public int LargeBytes { get; } = 2 * appendBytes;

    /// <summary><see cref="Tick"/> calls this for each large frame that did not arrive, or may not have arrived.</summary>
    public Action<PeerFrame, ulong>? Lost { get; set; }

    /// <summary>
    /// Sends a frame. A large body is taken out of its buffer. False if no byte of the frame will be sent. True does not promise that it arrives. A
    /// frame with the same type and request id as one that is under way is not sent again.
    /// </summary>
    public bool TrySend(NodeId to, PeerFrame type, ulong requestId, ByteBuffer body) =>
        body.Length <= LargeBytes ? transport.TrySend(to, PeerLane.Log, type, requestId, body.Written) : SendInFragments(to, type, requestId, null, body) == KvError.None;

    /// <summary>As above, for what a client asks or reads: it shares the room with others, and waits for itself if it wants much.</summary>
    /// <returns>None, or why no byte of the frame will be sent: TooLarge, Overloaded if too much waits, Unavailable if the lane is down.</returns>
    public KvError Send(NodeId to, PeerFrame type, ulong requestId, ByteBuffer body, in ClientAddress client)
    {
        if (body.Length > SmallBytes) return SendInFragments(to, type, requestId, client, body);
        if (type == PeerFrame.ForwardReply && transport.WaitingBytes(to, PeerLane.Log) > MaxWaitingBytes) return KvError.Overloaded;
        return transport.TrySend(to, PeerLane.Log, type, requestId, body.Written) ? KvError.None : KvError.Unavailable;
    }

    /// <summary>As <see cref="TrySend(NodeId, PeerFrame, ulong, ByteBuffer)"/>, but always in pieces, and without a copy. The body has two parts, which nobody changes any more.</summary>
    public bool TrySendLarge(NodeId to, PeerFrame type, ulong requestId, ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> rest) =>
        Send(to, new FragmentedFrame(type, requestId, null, head, rest)) == KvError.None;

    /// <summary>How large the values may be that a peer gets for a client now. Small ones may always be read.</summary>
    public int CapacityFor(NodeId to, in ClientAddress client)
    {
        lock (_gate) return (int)Math.Max(SmallBytes, (_lines.TryGetValue(to, out var line) ? line.CapacityFor(client) : FragmentQueue.MaxBytes) - MaxOverheadBytes);
    }

    /// <summary>Whether a large frame waits or is under way. Then callers need not copy it again.</summary>
    public bool Holds(NodeId to, PeerFrame type, ulong requestId)
    {
        lock (_gate) return _lines.TryGetValue(to, out var line) && line.Holds(type, requestId);
    }

    /// <summary>The peer has the first bytes of a frame.</summary>
    public void OnAck(NodeId from, ulong number, ReadOnlySpan<byte> body)
    {
        if (body.Length < sizeof(uint)) return;
        lock (_gate)
        {
            if (!_lines.TryGetValue(from, out var line) || !line.OnArrived(number, BinaryPrimitives.ReadUInt32LittleEndian(body))) return;
            line.LastProgressNs = clock.BootTimeNs;
            if (!TryAdvance(from, line)) LoseAll(line);
        }
    }

    /// <summary>The bulk lane to a peer is down, and what was under way is lost.</summary>
    public void OnPeerLost(NodeId peer)
    {
        lock (_gate)
        {
            if (_lines.TryGetValue(peer, out var line)) LoseAll(line);
        }
    }

    /// <summary>Gives up frames that make no progress, and reports lost ones.</summary>
    public void Tick()
    {
        List<(PeerFrame Type, ulong RequestId)> lost;
        lock (_gate)
        {
            var now = clock.BootTimeNs;
            foreach (var line in _lines.Values)
                if (!line.IsEmpty && now - line.LastProgressNs > SilenceNs) LoseAll(line);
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
            if (!_lines.TryGetValue(to, out var line)) _lines.Add(to, line = new FragmentQueue(firstNumber));
            var isHeld = line.Holds(frame.Name.Type, frame.Name.RequestId);
            var isTooLarge = frame.Length > Limits.FrameBytes;
            if (isHeld || isTooLarge || !line.TryAdd(frame))
            {
                frame.Release();
                return isHeld ? KvError.None : isTooLarge ? KvError.TooLarge : KvError.Overloaded;
            }

            if (line.BytesUnderWay == 0) line.LastProgressNs = clock.BootTimeNs;
            if (TryAdvance(to, line)) return KvError.None;

            // Without its last piece, nobody can take it. Otherwise it is one of those that may have arrived.
            LoseAll(line, frame.IsSent ? null : frame);
            return frame.IsSent ? KvError.None : KvError.Unavailable;
        }
    }

    /// <summary>False if the lane is down.</summary>
    private bool TryAdvance(NodeId to, FragmentQueue line)
    {
        while (line.BytesUnderWay < _windowBytes && line.Next() is { } frame)
            if (!TrySendFragment(to, line, frame)) return false;
        return true;
    }

    private bool TrySendFragment(NodeId to, FragmentQueue line, FragmentedFrame frame)
    {
        var fragment = _fragment.AsSpan();
        var bytes = Math.Min(fragment.Length - HeadBytes, frame.Length - frame.Sent);
        fragment[0] = (byte)frame.Name.Type;
        BinaryPrimitives.WriteUInt64LittleEndian(fragment[1..], frame.Name.RequestId);
        BinaryPrimitives.WriteUInt32LittleEndian(fragment[9..], (uint)frame.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(fragment[13..], (uint)frame.Sent);
        frame.CopyNext(fragment.Slice(HeadBytes, bytes));
        if (!transport.TrySend(to, PeerLane.Bulk, PeerFrame.Fragment, frame.Number, fragment[..(HeadBytes + bytes)])) return false;
        line.OnSent(frame, bytes);
        return true;
    }

    /// <param name="unsent">Not reported, because its sender hears that no byte of it was sent.</param>
    private void LoseAll(FragmentQueue line, FragmentedFrame? unsent = null)
    {
        foreach (var name in line.LoseAll())
            if (name != unsent?.Name) _lost.Enqueue(name);
    }
}
