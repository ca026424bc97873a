using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Etcd;

/// <summary>Reads a page of the history, and may wait for its first revision. Answered by a <see cref="HistoryReply"/>.</summary>
public readonly ref struct ReadHistory : IRequest<ReadHistory>
{
    private readonly ReadOnlySpan<byte> _body;

    private ReadHistory(ReadOnlySpan<byte> body) => _body = body;

    public static FrameType Type => FrameType.History;

    public static RequestKind? Kind => null;

    public static ReadHistory Of(ReadOnlySpan<byte> body) => new(body);

    void IRequest<ReadHistory>.Run(Coordinator coordinator, in RequestContext context)
    {
        var request = HistoryRequest.Decode(_body);
        var fault = request.IsAt && !(request.Keys.IsKey && EtcdKeys.Contains(request.Keys.Start.Span))
            ? new RequestFault(KvError.InvalidRequest, "a read at a revision names one key, which begins with {etcd}")
            : EtcdRequest.CheckLevel(coordinator);
        if (fault is { } refusal) coordinator.Refuse<ReadHistory>(context, refusal);
        else coordinator.Route(new RoutedRead(coordinator, context, _body, request));
    }

    /// <summary>A long poll holds no state at the primary: it waits for the next entry as a read does, and then looks again.</summary>
    private sealed class RoutedRead(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, HistoryRequest request)
        : ConfirmedRequest(coordinator, context, FrameType.History, body, coordinator.ThisNode.Topology.PartitionOf(EtcdKeys.Prefix))
    {
        private long WaitEndsNs => Math.Min(DeadlineNs, StartedNs + (Math.Min(request.WaitMs, Limits.PollMs) * 1_000_000L));

        protected override void OnConfirmed() => ReadOnWorker(ReadPage);

        private void ReadPage()
        {
            using var view = Coordinator.Reads.PinBoth(Partition);
            var history = new EtcdHistoryView(view, mayWait: true);
            if (history.Revision == 0)
            {
                EndWithError(KvError.NotFound, "the cluster keeps no history yet: set etcd.listen on a node to turn it on for the keys under {etcd}");
                return;
            }

            var page = EtcdHistoryPage.Read(history, request, Coordinator.Reads.Status(Partition)?.Read().Term ?? default);
            var isEarly = request is { IsAt: false, IsLogIndex: false } && request.Revision > history.Revision;
            var waits = isEarly && Coordinator.ThisNode.NowNs < WaitEndsNs;
            if (!waits || !Coordinator.ShardOf(Partition).TryPostRead(NextEntry(view.Records.ReadIndex, page))) Send(page);
        }

        /// <summary>No term is that high, so only the index counts.</summary>
        private ReadBarrier NextEntry(LogIndex read, HistoryReply empty) => new()
        {
            Partition = Partition,
            DeadlineNs = WaitEndsNs,
            Consistency = ReadConsistency.Nearest,
            AtLeast = new Primitives.Version(new Term(ulong.MaxValue), read.Next),
            Completion = new Wait(this, empty),
        };

        private void Send(HistoryReply page) => Send(FrameType.HistoryReply, page.Encode);

        private sealed class Wait(RoutedRead read, HistoryReply empty) : IBarrierCompletion
        {
            public bool IsPointless => read.IsPointless || read.Coordinator.IsLeaving;

            public void OnBarrier(PartitionId partition, BarrierVerdict verdict, NodeId leader)
            {
                if (verdict == BarrierVerdict.Expired) read.Send(empty);
                else read.OnBarrier(partition, verdict, leader);
            }
        }
    }
}
