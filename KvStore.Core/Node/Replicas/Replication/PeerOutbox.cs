using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Core.Node.Replicas.Replication;

/// <summary>
/// Gathers the Raft messages of a shard's slice, per peer and lane, into few frames. Messages that must wait until the WAL is durable stay here, with
/// the LSN that they wait for.
/// </summary>
internal sealed class PeerOutbox(IPeerTransport transport, NodeCounters counters)
{
    /// <summary>A frame is sent when it has reached this size. One more message, with the largest entry, must still fit into it.</summary>
    private const int FlushBytes = 512 << 10;

    /// <summary>
    /// A message that has waited longer for the WAL is dropped. Raft retransmits sooner (<see cref="RaftOptions.MaxRetransmitMs"/>), so a newer response
    /// waits behind it. While a disk hangs, responses would pile up for hours.
    /// </summary>
    private const long TimeoutMs = 60_000;

    /// <summary>When a slow disk has answered, most buffers are not needed any more.</summary>
    private const int MaxSpare = 64;

    /// <summary>A lane refuses frames when 64 MiB wait. The rest is reserved for answers to forwarded requests, because those are not retransmitted.</summary>
    private const long MaxWaitingBytes = 48L << 20;

    /// <summary>If more bytes wait on the log lane, responses take the control lane.</summary>
    private const long CongestedBytes = 64 << 10;

    private readonly Dictionary<NodeId, Lanes> _peers = [];
    private readonly Queue<Deferred> _deferred = new();
    private readonly Stack<ByteBuffer> _spare = new();

    private sealed class Lanes
    {
        public readonly ByteBuffer Control = new();
        public readonly ByteBuffer Log = new();
        public ByteBuffer? AfterDurable;
    }

    private readonly record struct Deferred(Lsn After, NodeId To, ByteBuffer Body, long SinceMs);

    /// <summary>Whether something waits for the WAL.</summary>
    public bool AwaitsLog => _deferred.Count > 0;

    /// <summary>The LSN that the oldest waiting message needs.</summary>
    public Lsn OldestAwaited => _deferred.Peek().After;

    /// <summary>The buffer that messages of this kind to this peer are appended to.</summary>
    public ByteBuffer BufferFor(NodeId to, RaftMessageType type, bool afterDurable)
    {
        if (!_peers.TryGetValue(to, out var lanes)) _peers[to] = lanes = new Lanes();
        if (afterDurable) return lanes.AfterDurable ??= _spare.TryPop(out var spare) ? spare : new ByteBuffer();
        var buffer = type == RaftMessageType.Append ? lanes.Log : lanes.Control;
        if (buffer.Length >= FlushBytes) Send(to, type == RaftMessageType.Append ? PeerLane.Log : PeerLane.Control, buffer);
        return buffer;
    }

    /// <summary>Ends a slice. Sends what may leave now. The rest waits until everything that was submitted so far is durable.</summary>
    public void Flush(Lsn submitted, Lsn durable, long nowMs)
    {
        foreach (var (peer, lanes) in _peers)
        {
            if (lanes.AfterDurable is not { } waiting) continue;
            lanes.AfterDurable = null;
            _deferred.Enqueue(new Deferred(submitted, peer, waiting, nowMs));
        }

        Release(durable);
        foreach (var (peer, lanes) in _peers)
        {
            if (lanes.Control.Length > 0) Send(peer, PeerLane.Control, lanes.Control);
            if (lanes.Log.Length > 0) Send(peer, PeerLane.Log, lanes.Log);
        }

        while (_deferred.TryPeek(out var oldest) && nowMs - oldest.SinceMs > TimeoutMs)
        {
            Interlocked.Increment(ref counters.RaftMessagesDropped);
            _deferred.Dequeue();
            Keep(oldest.Body);
        }
    }

    /// <summary>
    /// Releases the responses whose WAL records are durable. They travel with this slice's entries for the same peer, which saves both nodes a frame.
    /// </summary>
    private void Release(Lsn durable)
    {
        while (_deferred.TryPeek(out var next) && next.After <= durable)
        {
            _deferred.Dequeue();
            var lanes = _peers[next.To];
            (transport.WaitingBytes(next.To, PeerLane.Log) > CongestedBytes ? lanes.Control : lanes.Log).Append(next.Body.Written);
            Keep(next.Body);
        }
    }

    private void Keep(ByteBuffer body)
    {
        body.Clear();
        if (_spare.Count < MaxSpare) _spare.Push(body);
    }

    private void Send(NodeId to, PeerLane lane, ByteBuffer body)
    {
        if (transport.WaitingBytes(to, lane) > MaxWaitingBytes || !transport.TrySend(to, lane, PeerFrame.Raft, 0, body.Written))
            Interlocked.Increment(ref counters.RaftMessagesDropped);
        body.Clear();
    }
}
