using KvStore.Core.Node.KeyHistories.Replicas;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.Requests;

/// <summary>Reads a page of the key histories of a partition. Answered by a <see cref="KeyHistoryReply"/>.</summary>
internal readonly ref struct ReadKeyHistory(KeyHistoryRequest request) : IRequest<ReadKeyHistory>
{
    private readonly KeyHistoryRequest _request = request;

    public static FrameType Type => FrameType.KeyHistory;

    public static RequestKind? Kind => null;

    public static ReadKeyHistory Of(ReadOnlySpan<byte> body) => new(KeyHistoryRequest.Decode(body));

    void IRequest<ReadKeyHistory>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<ReadKeyHistory>(_request.Partition, context)) return;
        using var rental = SpareBuffers.Rent(out var body);
        _request.Encode(body);
        coordinator.Route(new RoutedRead(coordinator, context, body.Written, _request));
    }

    private sealed class RoutedRead(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, KeyHistoryRequest request)
        : ConfirmedRequest(coordinator, context, FrameType.KeyHistory, body, new PartitionId(request.Partition))
    {
        protected override void OnConfirmed() => ReadOnWorker(() =>
        {
            using var view = Coordinator.Reads.PinBoth(Partition);
            var node = Coordinator.ThisNode;

            // The topology lists a jump only some seconds after the start.
            var jumps = node.Clock.Unreported.Where(seen => seen.IsInDowntime)
                .Aggregate(node.Topology.Jumps, (listed, seen) => listed.With(seen));
            var page = new KeyHistoryPage(view, request, jumps, node.Clock.WallMs, node.Topology.Histories).Read();
            if (request.Scope == HistoryScope.Prefix && Coordinator.Reads.Status(Partition)?.Usage is { } usage)
                page = page with { Room = usage.KeyHistoryRoom };
            if (request.Scope == HistoryScope.Policies) page = WithRooms(page);
            Send(FrameType.KeyHistoryReply, page.Encode);
        });

        /// <summary>
        /// Says how much the history keeps of a command, so that a client knows whether it has an undo.
        /// </summary>
        private KeyHistoryReply WithRooms(KeyHistoryReply page)
        {
            var (node, own) = (Coordinator.ThisNode, Coordinator.Reads.Status(Partition)?.Usage);
            var led = node.Topology.Partitions.Select(Coordinator.Reads.Status)
                .Where(status => status?.Role == RaftRole.Leader).Select(status => status!.Usage);
            var limit = Math.Min(HistorySpace.LimitOn(node), own?.KeyHistoryLimit ?? long.MaxValue);
            var budget = new KeyHistoryBudget(limit, [.. led]);
            var (room, ofPartition) = budget.RoomsOf(own, page.Policies.HasManual);
            var keepsLarge = KeyHistoryNote.At(node, author: null).LargeMiB > 0;
            return page with
            {
                Room = new HistoryRoom(room, room),
                OthersBytes = room - ofPartition,
                LargeBytes = keepsLarge ? budget.LargeRoom * 3 / 4 : 0,
            };
        }
    }
}
