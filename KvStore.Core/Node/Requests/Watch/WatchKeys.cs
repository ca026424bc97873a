using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Watches.Requests;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Watch;

/// <summary>The long poll of a watch, for the node that it names. Answered by a <see cref="ChangesReply"/>.</summary>
internal readonly ref struct WatchKeys(ChangesRequest request) : IRequest<WatchKeys>
{
    /// <summary>A full link between two nodes drops a frame without notice. The watcher learns of that at the poll's deadline, so it must come soon.</summary>
    private const uint LongestForwardedWaitMs = 2_500;

    private const long ForwardedReplyNs = 2_000_000_000;

    public static FrameType Type => FrameType.Changes;

    public static RequestKind? Kind => null;

    public static WatchKeys Of(ReadOnlySpan<byte> body) => new(ChangesRequest.Decode(body));

    void IRequest<WatchKeys>.Run(Coordinator coordinator, in RequestContext context)
    {
        var node = new NodeId(request.Node);
        var partitions = coordinator.ThisNode.Topology.PartitionCount;
        if (request.Check() is { } fault) coordinator.Refuse<WatchKeys>(context, fault);
        else if (request.PartitionCount != partitions)
        {
            coordinator.Refuse<WatchKeys>(context,
                new RequestFault(KvError.WrongCluster, $"the cluster has {partitions} partitions, and not {request.PartitionCount}: start the watch again"));
        }
        else if (node.IsNone || node == coordinator.ThisNode.Self) Poll.Start(coordinator, context, request);
        else Forward(coordinator, context, node);
    }

    private void Forward(Coordinator coordinator, RequestContext context, NodeId node)
    {
        var waitMs = Math.Min(request.WaitMs, LongestForwardedWaitMs);
        var answeredNs = coordinator.ThisNode.NowNs + (waitMs * 1_000_000L) + ForwardedReplyNs;
        if (waitMs > 0) context = context with { DeadlineNs = Math.Min(context.DeadlineNs, answeredNs) };
        using var body = new FrameBuffer();
        (request with { WaitMs = waitMs }).Encode(body);
        coordinator.Route(new RequestToNode(coordinator, context, FrameType.Changes, body.Written, node, isReplaceable: false));
    }
}
