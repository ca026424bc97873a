using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>
/// A request for one particular node: its share of a scan page or of a get, its view of a key, or the next part of an export. It also relays any request of
/// another node that cannot reach the target itself.
/// </summary>
/// <param name="isReplaceable">Whether the caller can ask another node instead. It then gets an error as soon as this node is silent.</param>
internal sealed class RequestToNode(Coordinator coordinator, in RequestContext context, FrameType type, ReadOnlySpan<byte> body, NodeId node,
    bool isReplaceable)
    : RoutedRequest(coordinator, context, type, body, default), IReplySink
{
    public override RequestKind Kind => RequestKind.Scan;

    public override bool NeedsMajority => false;

    public override bool MayWait => false;

    public override bool MayServeWithoutLeader => isReplaceable;

    protected override bool IsObserved => false;

    protected override bool NeedsAuthor => Forwarded;

    protected override PartitionId? Concerns => null;

    public override NodeId TargetOf(Heartbeats heartbeats) => node;

    /// <summary>A request that another node sent through this one goes to its target, and nowhere else.</summary>
    public override NodeId NextTo(NodeId target, Heartbeats heartbeats) =>
        !Forwarded ? base.NextTo(target, heartbeats) : heartbeats.IsConnected(target) ? target : default;

    public override void ServeWithoutLeader() => EndWithError(KvError.Unavailable, "the node that was asked has stopped responding");

    public void Reply(ulong requestId, in Answer answer) => End(answer, KvError.None, Outcome.None);

    protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
    {
        var context = new RequestContext { Sink = this, Id = 0, DeadlineNs = DeadlineNs, Principal = Principal.Peer, Client = Client };
        new RequestFrame { Type = Type, Body = body, Context = context }.SubmitTo(Coordinator);
        return true;
    }
}
