using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A request that each member answers from its memory. It does not wait long for a paused node.</summary>
internal abstract class RequestToAll<TAnswer>(Coordinator coordinator, in RequestContext context)
    : ScatterGather(coordinator, context)
{
    private const long TimeoutNs = 900_000_000;

    private readonly ushort[] _nodes = [.. coordinator.ThisNode.Topology.Members.Select(member => member.Id.Value)];

    /// <summary>One for each member. They are complete when <see cref="ScatterGather.End"/> runs.</summary>
    protected TAnswer[] Answers { get; private set; } = [];

    public void Ask(FrameType type, ReadOnlySpan<byte> body)
    {
        Answers = new TAnswer[_nodes.Length];
        Expect(_nodes.Length);
        for (var i = 0; i < _nodes.Length; i++)
        {
            var part = ContextOf(i) with { DeadlineNs = Math.Min(Context.DeadlineNs, ThisNode.NowNs + TimeoutNs) };
            Coordinator.Route(new RequestToNode(Coordinator, part, type, body, new(_nodes[i]), isReplaceable: true));
        }
    }

    /// <summary>Decodes the answer of a member, which may be an error. Any thread.</summary>
    protected abstract TAnswer Read(ushort node, in Answer answer);

    protected sealed override void Take(int position, in Answer answer) => Answers[position] = Read(_nodes[position], answer);
}
