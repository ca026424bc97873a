using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Asks what keeps deleted records in the partitions that this node leads. Answered by a <see cref="FloorsReply"/>.</summary>
internal readonly ref struct ExplainGcHorizons : IRequest<ExplainGcHorizons>
{
    public static FrameType Type => FrameType.Floors;

    public static RequestKind? Kind => null;

    public static ExplainGcHorizons Of(ReadOnlySpan<byte> body)
    {
        new WireReader(body).End();
        return default;
    }

    void IRequest<ExplainGcHorizons>.Run(Coordinator coordinator, in RequestContext context) =>
        context.Reply(FrameType.FloorsReply, new FloorsReply(coordinator.GcHorizons.Explain()).Encode);
}
