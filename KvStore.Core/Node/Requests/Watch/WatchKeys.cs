using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Watch;

/// <summary>The long poll of a watch, for the node that it names. Answered by a <see cref="ChangesReply"/>.</summary>
public readonly ref struct WatchKeys(ChangesRequest request, ReadOnlySpan<byte> encoded) : IRequest<WatchKeys>
{
    private readonly ReadOnlySpan<byte> _encoded = encoded;

    public static bool IsWrite => false;

    public static RequestKind? Kind => null;

    public static WatchKeys Of(ReadOnlySpan<byte> body) => new(ChangesRequest.Decode(body), body);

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
        else coordinator.Route(new RequestToNode(coordinator, context, FrameType.Changes, _encoded, node, isReplaceable: false));
    }
}
