using System.Collections.Concurrent;
using KvStore.Core.Io;
using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>Forwards requests to peers, awaits their answers, and takes the requests that peers forward.</summary>
/// <param name="starts">
/// How often the node has started. Replies to requests of an earlier process may still arrive, and must not match a request of this one.
/// </param>
internal sealed class Forwarder(Coordinator coordinator, NodeContext node, Heartbeats heartbeats, ulong starts)
{
    /// <summary>Bits of a forwarded request's number below the number of the start: enough for four months at 100,000 a second.</summary>
    private const int ForwardsPerStartBits = 40;

    private readonly ConcurrentDictionary<ulong, (RoutedRequest Request, NodeId To)> _forwarded = new();
    private ulong _nextForward = starts << ForwardsPerStartBits;

    public bool TryForward(RoutedRequest request, NodeId to, NodeId next)
    {
        // The primary cannot see this wait, so its own admission does not limit it.
        if (request.IsWrite && node.Fragments.IsBacklogged(next, request.Client, request.BodyBytes))
        {
            request.EndOverloaded(OverloadCause.PeerLink);
            return true;
        }

        var id = Interlocked.Increment(ref _nextForward);
        _forwarded[id] = (request, next);
        if (request.TryForward(node.Fragments, to, next, id, node.NowNs)) return true;
        return !_forwarded.TryRemove(id, out _);
    }

    /// <summary>Takes a request that a peer has forwarded, for this node or for one that the peer cannot reach. Any thread.</summary>
    public void OnForwarded(NodeId from, ulong requestId, ReadOnlySpan<byte> body)
    {
        var author = ForwardCodec.TakeAuthor(ref body);
        if (!ForwardCodec.TryReadRequest(body, out var to, out var type, out var remainingNs, out var client, out var inner)) return;
        var context = new RequestContext
        {
            Sink = new PeerSink(node, from, client),
            Id = requestId,
            DeadlineNs = node.NowNs + remainingNs,
            Principal = Principal.Peer,
            Author = author,
            Client = client,
        };
        if (to == node.Self || coordinator.IsLeaving) new RequestFrame { Type = type, Body = inner, Context = context }.SubmitTo(coordinator);
        else coordinator.Route(new RequestToNode(coordinator, context, type, inner, to, isReplaceable: false));
    }

    public void OnForwardReply(NodeId from, ulong requestId, ReadOnlySpan<byte> body)
    {
        if (!_forwarded.TryGetValue(requestId, out var pending) || pending.To != from || !_forwarded.TryRemove(requestId, out _)) return;
        ErrorReply? error = null;
        if (!ForwardCodec.TryReadReply(body, out var type, out var inner)
            || (type == FrameType.Error && !PeerBody.TryRead(inner, ErrorReply.Decode, out error)))
        {
            pending.Request.EndUnknown(KvError.Internal, "the primary's reply cannot be read");
            return;
        }

        if (error is not null) pending.Request.OnAttempt(error.Outcome, error.Code);
        var isLost = pending.Request.HasId
            && error is { Outcome: Outcome.Unknown, Code: KvError.NotLeader or KvError.Unavailable or KvError.ShuttingDown or KvError.DeadlineExceeded };
        var isElsewhere = pending.Request.MayWait && error is { Code: KvError.NotLeader } or { Code: KvError.ShuttingDown, Outcome: not Outcome.Unknown };
        if (isLost) pending.Request.OnLost(error!.Code, error.Message);
        else if (isElsewhere) pending.Request.OnNotPrimary(new NodeId(error!.Leader));
        else pending.Request.OnAnswered(new Answer(type, inner), error);
    }

    /// <summary>The connection to a peer broke. Forwarded writes without an answer end as unknown; reads and writes with an id are sent again.</summary>
    public void OnPeerLost(NodeId peer)
    {
        foreach (var (id, pending) in _forwarded)
            if (pending.To == peer) OnForwardLost(id);
    }

    /// <summary>A forwarded request may be lost, or its answer will never come.</summary>
    public void OnForwardLost(ulong id)
    {
        if (!_forwarded.TryRemove(id, out var pending)) return;
        pending.Request.OnAttempt(Outcome.Unknown);
        if (pending.Request.IsWrite) pending.Request.OnLost(KvError.Unavailable, "the connection to the primary broke before it answered");
        else coordinator.WaitForPrimary(pending.Request);
    }

    /// <summary>
    /// The peer stops, and has answered everything that it accepted. A request without an answer has no effect, so another
    /// node can be asked. That is unknown only if the answer may be on the bulk lane.
    /// </summary>
    public void OnPeerGoodbye(NodeId peer)
    {
        foreach (var (id, pending) in _forwarded)
        {
            if (pending.To != peer) continue;
            if (pending.Request.MayHaveLargeReply) OnForwardLost(id);
            else if (_forwarded.TryRemove(id, out _)) coordinator.Park(pending.Request);
        }
    }

    /// <summary>
    /// Takes a request or a reply that came in fragments. Handling it copies it several times, so a worker does that instead of this network thread. If the
    /// workers' queue is full, the thread pool does.
    /// </summary>
    public void OnLargeFrame(NodeId from, PeerFrame type, ulong requestId, PooledBytes frame)
    {
        if (frame.Length <= NodeContext.MaxBytesNow) Take();
        else if (!node.LongWork.TryPost(ClientOf(type, requestId, frame.Span), frame.Length, Take)) node.Scheduler.Post(new WorkItem(Take));

        void Take()
        {
            if (type == PeerFrame.Forward) OnForwarded(from, requestId, frame.Span);
            else OnForwardReply(from, requestId, frame.Span);
            frame.Release();
        }
    }

    /// <summary>
    /// The lane for large answers of a peer broke, or is new. Some may be lost, so reads are sent again. A write waits until its deadline.
    /// </summary>
    public void OnBulkChanged(NodeId peer)
    {
        foreach (var (id, pending) in _forwarded)
            if (pending.To == peer && !pending.Request.IsWrite) OnForwardLost(id);
    }

    /// <summary>Ends or reroutes the requests whose answer is late.</summary>
    public void Tick(long now)
    {
        foreach (var (id, pending) in _forwarded)
        {
            var request = pending.Request;
            if (request.DeadlineNs <= now)
            {
                if (_forwarded.TryRemove(id, out _)) request.EndUnknown(KvError.DeadlineExceeded, request.WhyLate);
            }
            else if (request.IsPointless)
            {
                if (_forwarded.TryRemove(id, out _)) request.GiveUp();
            }
            else if (!request.IsWrite && request.MayServeWithoutLeader && heartbeats.IsSilent(pending.To, request.StartedNs))
            {
                if (_forwarded.TryRemove(id, out _)) request.ServeWithoutLeader();
            }
            else if (MayBeLost(request, pending.To)) OnForwardLost(id);
        }
    }

    public void Stop()
    {
        foreach (var (id, pending) in _forwarded)
            if (_forwarded.TryRemove(id, out _)) pending.Request.EndUnknown(KvError.ShuttingDown, "this node stopped before the primary answered");
    }

    /// <summary>
    /// A paused process keeps its connections, and so does a link that is cut in one direction: nothing breaks, and nothing arrives. A request that may be sent
    /// twice takes another route as soon as heartbeats stop in either direction. But the others also send no heartbeats to a removed node, and still answer its
    /// last writes.
    /// </summary>
    private bool MayBeLost(RoutedRequest request, NodeId to) =>
        !(request.IsWrite && coordinator.IsLeaving) && !(request.IsWrite && !request.HasId ? heartbeats.IsAlive(to) : heartbeats.IsConnected(to));

    /// <summary>The client that a frame of another node is about.</summary>
    private ClientAddress ClientOf(PeerFrame type, ulong requestId, ReadOnlySpan<byte> body)
    {
        if (type == PeerFrame.ForwardReply) return _forwarded.TryGetValue(requestId, out var pending) ? pending.Request.Client : default;
        ForwardCodec.TakeAuthor(ref body);
        ForwardCodec.TryReadRequest(body, out _, out _, out _, out var client, out _);
        return client;
    }
}
