using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Backup.Requests;

/// <summary>Runs one step of a cut. docs/decisions/035-cuts-and-increments.md explains the protocol.</summary>
internal readonly ref struct CutPartition(ReadOnlySpan<byte> body) : IRequest<CutPartition>
{
    private readonly ReadOnlySpan<byte> _body = body;

    public static FrameType Type => FrameType.Cut;

    public static RequestKind? Kind => null;

    public static CutPartition Of(ReadOnlySpan<byte> body) => new(body);

    void IRequest<CutPartition>.Run(Coordinator coordinator, in RequestContext context)
    {
        var cut = CutRequest.Decode(_body);
        if (!coordinator.HasPartition<CutPartition>(cut.Partition, context)) return;
        if (cut.IsForPrimary) coordinator.Route(new RoutedCut(coordinator, context, _body, cut));
        else if (new NodeId(cut.Node) is var node && node != coordinator.ThisNode.Self)
            coordinator.Route(new RequestToNode(coordinator, context, Type, _body, node, isReplaceable: false));
        else if (cut.Action == CutAction.Release) CutRelease.Begin(coordinator.Exports.Find(cut.Export), context);
        else
        {
            if (cut.Action == CutAction.Keep) coordinator.Exports.Keep(cut.Export);
            else coordinator.Exports.Drop(cut.Export);
            context.Reply(FrameType.CutReply, default(CutReply).Encode);
        }
    }
}
