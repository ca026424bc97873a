using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Sums the sampled requests of all nodes. Answered by an <see cref="ActivityReply"/>.</summary>
/// <param name="filter">Counts only if a node has sent it. A client's follows from its token.</param>
internal readonly ref struct ReportActivity(ActivityFilter? filter) : IRequest<ReportActivity>
{
    /// <summary>The report does not wait for a paused node.</summary>
    private const long TimeoutNs = 900_000_000;

    public static FrameType Type => FrameType.Activity;

    public static RequestKind? Kind => null;

    public static ReportActivity Of(ReadOnlySpan<byte> body) => new(body.IsEmpty ? null : ActivityFilter.Decode(body));

    void IRequest<ReportActivity>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (context.By == Identity.Node && filter is not null)
            context.Reply(FrameType.ActivityReply, coordinator.ThisNode.Observer.ReadActivity(filter).Encode);
        else new GatheredActivity(coordinator, context).Ask(ActivityFilter.Of(context.Principal?.Token));
    }

    private sealed class GatheredActivity(Coordinator coordinator, in RequestContext context) : ScatterGather(coordinator, context)
    {
        private readonly NodeId[] _nodes = [.. coordinator.ThisNode.Topology.Members.Select(member => member.Id)];
        private ActivityReply?[] _answers = [];

        public void Ask(ActivityFilter filter)
        {
            _answers = new ActivityReply?[_nodes.Length];
            Expect(_nodes.Length);
            using var rental = SpareBuffers.Rent(out var body);
            filter.Encode(body);
            for (var i = 0; i < _nodes.Length; i++)
            {
                var context = ContextOf(i) with { DeadlineNs = Math.Min(Context.DeadlineNs, ThisNode.NowNs + TimeoutNs) };
                Coordinator.Route(new RequestToNode(Coordinator, context, FrameType.Activity, body.Written, _nodes[i], isReplaceable: true));
            }
        }

        protected override void Take(int position, in Answer answer) =>
            answer.TryRead(FrameType.ActivityReply, ActivityReply.Decode, out _answers[position]);

        protected override void End()
        {
            var answers = _answers.OfType<ActivityReply>().ToList();
            ushort[] missing = [.. _nodes.Where((_, position) => _answers[position] is null).Select(node => node.Value)];
            var sum = ActivityReply.Sum(answers.SelectMany(answer => answer.Clients), answers.SelectMany(answer => answer.Keys), missing);
            Context.Reply(FrameType.ActivityReply, sum.Encode);
        }
    }
}
