using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Asks what the cluster knows of one key: every replica is asked for its own view. Answered by an <see cref="ExplainReply"/>.</summary>
internal readonly ref struct ExplainKey(ExplainRequest request) : IRequest<ExplainKey>
{
    private readonly byte[] _key = request.Key.ToArray();

    public static FrameType Type => FrameType.Explain;

    public static RequestKind? Kind => null;

    public static ExplainKey Of(ReadOnlySpan<byte> body) => new(ExplainRequest.Decode(body));

    void IRequest<ExplainKey>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (RequestFault.OfKey(_key) is { } fault)
        {
            coordinator.Refuse<ExplainKey>(context, fault);
            return;
        }

        var partition = coordinator.ThisNode.Topology.PartitionOf(_key);
        if (context.By == Identity.Node) ExplainHere(coordinator, context, partition, _key);
        else new GatheredViews(coordinator, context, partition, _key, coordinator.Reads.HoldersOf(partition)).Ask();
    }

    /// <summary>Runs on a thread that may wait for the disk, because the record may be in a table.</summary>
    private static void ExplainHere(Coordinator coordinator, RequestContext context, PartitionId partition, byte[] key)
    {
        var isPosted = coordinator.ThisNode.ClientReads.Cold.TryPost(context.Client, key.Length, () =>
        {
            try
            {
                if (coordinator.ThisNode.NowNs >= context.DeadlineNs)
                {
                    coordinator.Refuse<ExplainKey>(context, new RequestFault(KvError.DeadlineExceeded, Failure.DiskReadTimedOut));
                    return;
                }

                var replica = coordinator.Explanation.Here(partition, key);
                if (coordinator.IsStopping) coordinator.Refuse<ExplainKey>(context, new RequestFault(KvError.ShuttingDown, Failure.IsStopping));
                else Explain(coordinator, context, partition, key, [replica]);
            }
            catch (Exception cause)
            {
                coordinator.Refuse<ExplainKey>(context, Failure.Of(cause, coordinator.ThisNode.Log));
            }
        }, context.DeadlineNs);
        if (!isPosted) coordinator.Refuse<ExplainKey>(context, new RequestFault(KvError.Overloaded, Failure.DiskIsBusy));
    }

    private static void Explain(Coordinator coordinator, in RequestContext context, PartitionId partition, byte[] key, ExplainReplica[] replicas) =>
        context.Reply(FrameType.ExplainReply, coordinator.Explanation.Of(partition, key, replicas, coordinator.IsLockedOut).Encode);

    /// <summary>Gathers the replicas' views.</summary>
    private sealed class GatheredViews(Coordinator coordinator, in RequestContext context, PartitionId partition, byte[] key, NodeId[] nodes)
        : ScatterGather(coordinator, context)
    {
        private readonly ExplainReplica[] _replicas = new ExplainReplica[nodes.Length];

        public void Ask()
        {
            Expect(_replicas.Length);
            using var rental = SpareBuffers.Rent(out var body);
            new ExplainRequest(key).Encode(body);
            for (var i = 0; i < _replicas.Length; i++)
                Coordinator.Route(new RequestToNode(Coordinator, ContextOf(i), FrameType.Explain, body.Written, nodes[i], isReplaceable: false));
        }

        protected override void Take(int position, in Answer answer) =>
            _replicas[position] = answer.TryRead(FrameType.ExplainReply, ExplainReply.Decode, out var reply) && reply.Replicas.Count > 0
                ? reply.Replicas[0]
                : Coordinator.Explanation.Unknown(nodes[position], Coordinator.Heartbeats.IsReachable(nodes[position]) ? "did not answer" : "is down",
                    isReachable: false);

        protected override void End() => Explain(Coordinator, Context, partition, key, _replicas);
    }
}
