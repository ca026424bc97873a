using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Starts a scrub of the partitions that this node leads, or asks for its progress. Answered by a <see cref="RepairReply"/>.</summary>
internal readonly ref struct RepairPartitions(RepairRequest request) : IRequest<RepairPartitions>
{
    private const ulong MaxMs = int.MaxValue;

    private readonly RepairRequest _request = request;

    public static FrameType Type => FrameType.Repair;

    public static RequestKind? Kind => null;

    public static RepairPartitions Of(ReadOnlySpan<byte> body) => new(RepairRequest.Decode(body));

    void IRequest<RepairPartitions>.Run(Coordinator coordinator, in RequestContext context)
    {
        var withinNs = (long)Math.Min(_request.WithinMs, MaxMs) * 1_000_000;
        var reply = new RepairReply(coordinator.Scrubber.Expedite(withinNs, new NodeId(_request.Node))) { Events = coordinator.Scrubber.Events(withinNs) };
        context.Reply(FrameType.RepairReply, reply.Encode);
    }
}
