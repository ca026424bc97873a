using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Asks this node to let others lead until it restarts, or to lead again. Answered by a <see cref="DrainReply"/>.</summary>
internal readonly ref struct DrainNode(DrainRequest request) : IRequest<DrainNode>
{
    private readonly bool _isUndo = request.IsUndo;

    public static FrameType Type => FrameType.Drain;

    public static RequestKind? Kind => null;

    public static DrainNode Of(ReadOnlySpan<byte> body) => new(DrainRequest.Decode(body));

    void IRequest<DrainNode>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (coordinator.ThisNode.Drained == _isUndo)
            coordinator.ThisNode.Log.Info(_isUndo
                ? "this node may lead partitions again"
                : "an operator has drained this node: until it restarts, it leads only partitions that no other node can lead");
        context.Reply(FrameType.DrainReply, coordinator.Drain(_isUndo).Encode);
    }
}
