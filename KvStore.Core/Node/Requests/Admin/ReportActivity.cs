using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Sums the sampled requests of all nodes. Answered by an <see cref="ActivityReply"/>.</summary>
/// <param name="filter">Counts only if a node has sent it. A client's follows from its token.</param>
internal readonly ref struct ReportActivity(ActivityFilter? filter) : IRequest<ReportActivity>
{
    public static FrameType Type => FrameType.Activity;

    public static RequestKind? Kind => null;

    public static ReportActivity Of(ReadOnlySpan<byte> body) => new(body.IsEmpty ? null : ActivityFilter.Decode(body));

    void IRequest<ReportActivity>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (context.By == Identity.Node && filter is not null)
        {
            context.Reply(FrameType.ActivityReply, coordinator.ThisNode.Observer.ReadActivity(filter).Encode);
            return;
        }

        using var rental = SpareBuffers.Rent(out var body);
        ActivityFilter.Of(context.Principal?.Token).Encode(body);
        new GatheredActivity(coordinator, context).Ask(Type, body.Written);
    }

    private sealed class GatheredActivity(Coordinator coordinator, in RequestContext context)
        : RequestToAll<ActivityReply>(coordinator, context)
    {
        protected override ActivityReply Read(ushort node, in Answer answer) =>
            answer.TryRead(FrameType.ActivityReply, ActivityReply.Decode, out var share) ? share : new([], [], [node]);

        protected override void End()
        {
            var sum = ActivityReply.Sum(
                Answers.SelectMany(answer => answer.Clients), Answers.SelectMany(answer => answer.Keys),
                [.. Answers.SelectMany(answer => answer.Missing)]);
            Context.Reply(FrameType.ActivityReply, sum.Encode);
        }
    }
}
