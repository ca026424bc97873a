using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Asks where the time of a request went: each node that took part is asked for its own times. Answered by a <see cref="TimesReply"/>.</summary>
internal readonly ref struct TraceRequest(TimesRequest request) : IRequest<TraceRequest>
{
    /// <summary>The trace does not wait for a paused node.</summary>
    private const long TimeoutNs = 500_000_000;

    public static FrameType Type => FrameType.Times;

    public static RequestKind? Kind => null;

    public static TraceRequest Of(ReadOnlySpan<byte> body) => new(TimesRequest.Decode(body));

    void IRequest<TraceRequest>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<TraceRequest>(request.Partition, context)) return;
        if (context.By == Identity.Node) TellOwn(coordinator, context, request);
        else new GatheredTimes(coordinator, context, new PartitionId(request.Partition)).Ask(request);
    }

    private static void TellOwn(Coordinator coordinator, RequestContext context, TimesRequest request)
    {
        var node = coordinator.ThisNode;
        var askedNs = node.NowNs;
        var partition = new PartitionId(request.Partition);
        var shard = coordinator.ShardOf(partition);
        if (request.IsWrite) shard.Post(ShardEvent.LogTimesWanted(partition, new LogIndex(request.Number), Tell));
        else Tell(null);

        void Tell(BatchTimes? log)
        {
            var now = node.NowNs;
            var times = shard.Latest.Find(known => known.Id == request).GetValueOrDefault().Seen(node.Self, now);
            if (log is { } batch)
            {
                times = times with
                {
                    Gathered = RequestTimes.Ago(batch.GatheredNs, now),
                    Synced = RequestTimes.Ago(batch.SyncedNs, now),
                    Records = (uint)batch.Records,
                };
            }

            context.Reply(FrameType.TimesReply, new TimesReply((uint)((now - askedNs) / 1000), [times]).Encode);
        }
    }

    /// <summary>
    /// Gathers the nodes' times. Their clocks are not compared: each says how long ago everything was, and the way of its answer is taken as half of
    /// the round trip.
    /// </summary>
    private sealed class GatheredTimes(Coordinator coordinator, in RequestContext context, PartitionId partition) : ScatterGather(coordinator, context)
    {
        private readonly NodeId[] _nodes = [.. coordinator.Reads.HoldersOf(partition).Union([coordinator.ThisNode.Self])];
        private readonly long _askedNs = coordinator.ThisNode.NowNs;
        private (NodeTimes Times, long AtNs)[] _answers = [];

        public void Ask(TimesRequest request)
        {
            _answers = new (NodeTimes, long)[_nodes.Length];
            Expect(_nodes.Length);
            using var rental = SpareBuffers.Rent(out var body);
            request.Encode(body);
            for (var i = 0; i < _nodes.Length; i++)
            {
                var context = ContextOf(i) with { DeadlineNs = Math.Min(Context.DeadlineNs, _askedNs + TimeoutNs) };
                Coordinator.Route(new RequestToNode(Coordinator, context, FrameType.Times, body.Written, _nodes[i], isReplaceable: true));
            }
        }

        protected override void Take(int position, in Answer answer)
        {
            if (!answer.TryRead(FrameType.TimesReply, TimesReply.Decode, out var reply) || reply.Nodes is not [var times, ..]) return;
            var now = ThisNode.NowNs;
            _answers[position] = (times, now - (Math.Max(0, now - _askedNs - (reply.WorkedUs * 1000L)) / 2));
        }

        protected override void End()
        {
            var now = ThisNode.NowNs;
            var known = _answers.Where(answer => answer.Times.Node != 0).Select(answer => answer.Times.After((uint)((now - answer.AtNs) / 1000)));
            Context.Reply(FrameType.TimesReply, new TimesReply((uint)((now - _askedNs) / 1000), [.. known]).Encode);
        }
    }
}
