using KvStore.Core.Node.Cluster.FailureDetection;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Reads;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Etcd;

/// <summary>Reads a page of the history, and may wait for its first revision. Answered by a <see cref="HistoryReply"/>.</summary>
internal readonly ref struct ReadHistory : IRequest<ReadHistory>
{
    private readonly ReadOnlySpan<byte> _body;

    private ReadHistory(ReadOnlySpan<byte> body) => _body = body;

    public static FrameType Type => FrameType.History;

    public static RequestKind? Kind => null;

    public static ReadHistory Of(ReadOnlySpan<byte> body) => new(body);

    void IRequest<ReadHistory>.Run(Coordinator coordinator, in RequestContext context)
    {
        var request = HistoryRequest.Decode(_body);
        if (request.IsAt && !(request.Keys.IsKey && EtcdKeys.Contains(request.Keys.Start.Span)))
        {
            const string fault = "a read at a revision names one key, which begins with {etcd}";
            coordinator.Refuse<ReadHistory>(context, new RequestFault(KvError.InvalidRequest, fault));
        }
        else coordinator.Route(new RoutedRead(coordinator, context, _body, request));
    }

    /// <summary>A long poll holds no state at the primary: it waits for the next entry as a read does, and then looks again.</summary>
    /// <remarks>
    /// Applied rows are committed for good. So a poll returns them without a confirmation. Every other reply
    /// of the primary says that there is nothing newer, and needs one.
    /// </remarks>
    private sealed class RoutedRead(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, HistoryRequest request)
        : ConfirmedRequest(coordinator, context, FrameType.History, body, coordinator.ThisNode.Topology.PartitionOf(EtcdKeys.Prefix))
    {
        /// <summary>A poll that has less time left behind its wait gets its confirmation first.</summary>
        private const long ConfirmationNs = 1_000_000_000;

        private bool _needsConfirmation;
        private bool _hasWaited;

        private long WaitEndsNs => Math.Min(DeadlineNs, StartedNs + (Math.Min(request.WaitMs, Limits.PollMs) * 1_000_000L));

        public override NodeId TargetOf(Heartbeats heartbeats) =>
            request.IsFromFollower ? Coordinator.ThisNode.Self : base.TargetOf(heartbeats);

        public override void OnAnswered(in Answer answer, ErrorReply? error)
        {
            // A page begins with the current revision.
            if (error is null && answer.Body.Length >= sizeof(ulong))
                Coordinator.EtcdShown.Raise((long)new WireReader(answer.Body).ReadUInt64(), compacted: 0);
            base.OnAnswered(answer, error);
        }

        protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
        {
            if (!request.IsFromFollower)
            {
                var isPoll = request is { WaitMs: > 0, Revision: > 0, IsAt: false, IsLogIndex: false };
                return TryPostBarrier(skipsConfirmation: isPoll && DeadlineNs - WaitEndsNs >= ConfirmationNs);
            }

            var follows = Coordinator.Reads.Status(Partition) is { Role: not RaftRole.Leader, IsCorrupt: false };
            if (follows && Coordinator.Reads.Holds(Partition)) ReadOnWorker(ReadPage);
            else EndWithError(KvError.Unavailable, "this node has no follower of the partition");
            return true;
        }

        protected override void OnConfirmed() => ReadOnWorker(ReadPage);

        private bool TryPostBarrier(bool skipsConfirmation)
        {
            _needsConfirmation = skipsConfirmation;
            return Coordinator.ShardOf(Partition).TryPostRead(new ReadBarrier
            {
                Partition = Partition,
                DeadlineNs = DeadlineNs,
                Completion = this,
                SkipsConfirmation = skipsConfirmation,
            });
        }

        private void ConfirmAndReadAgain()
        {
            _hasWaited = true;
            if (!TryPostBarrier(skipsConfirmation: false)) EndWithError(KvError.Overloaded, Failure.TooMuchWaits);
        }

        private void ReadPage()
        {
            using var view = Coordinator.Reads.PinBoth(Partition);
            var history = new EtcdHistoryView(view, mayWait: true);
            if (history.Revision == 0)
            {
                if (_needsConfirmation) ConfirmAndReadAgain();
                else EndWithError(KvError.NotFound, "the cluster keeps no history yet: set etcd.listen on a node to turn it on for the keys under {etcd}");
                return;
            }

            var term = Coordinator.Reads.Status(Partition)?.Read().Term ?? default;
            var page = EtcdHistoryPage.Read(history, request, term);
            var isEarly = request is { IsAt: false, IsLogIndex: false } && request.Revision > history.Revision;
            var waits = isEarly && !_hasWaited && Coordinator.ThisNode.NowNs < WaitEndsNs;
            if (!waits || !Coordinator.ShardOf(Partition).TryPostRead(NextEntry(view.Records.ReadIndex, page))) Send(page);
        }

        /// <summary>No term is that high, so only the index counts.</summary>
        private ReadBarrier NextEntry(LogIndex read, HistoryReply empty) => new()
        {
            Partition = Partition,
            DeadlineNs = WaitEndsNs,
            Consistency = ReadConsistency.Nearest,
            AllowsFollower = request.IsFromFollower,
            AtLeast = new Primitives.Version(new Term(ulong.MaxValue), read.Next),
            Completion = new Wait(this, empty),
        };

        private void Send(HistoryReply page)
        {
            var hasRows = page.Current >= request.Revision && page.Oldest == 0;
            if (_needsConfirmation && !hasRows) ConfirmAndReadAgain();
            else Send(FrameType.HistoryReply, page.Encode);
        }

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
