using KvStore.Core.Node.Leases.StateMachine;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Reads a page of the leases of a partition. Answered by a <see cref="LeasesReply"/>.</summary>
internal readonly ref struct ListLeases(LeasesRequest request) : IRequest<ListLeases>
{
    private readonly LeasesRequest _request = request;

    public static FrameType Type => FrameType.Leases;

    public static RequestKind? Kind => null;

    public static ListLeases Of(ReadOnlySpan<byte> body) => new(LeasesRequest.Decode(body));

    void IRequest<ListLeases>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<ListLeases>(_request.Partition, context)) return;
        using var rental = SpareBuffers.Rent(out var body);
        _request.Encode(body);
        coordinator.Route(new RoutedList(coordinator, context, body.Written, _request));
    }

    private sealed class RoutedList(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, LeasesRequest request)
        : ConfirmedRequest(coordinator, context, FrameType.Leases, body, new PartitionId(request.Partition))
    {
        protected override void OnConfirmed()
        {
            // The timers belong to the shard's thread, so the thread that reads the store gets a copy.
            var remainingMs = Coordinator.ShardOf(Partition).ReplicaOf(Partition).Leases.RemainingMs();
            ReadOnWorker(() =>
            {
                using var system = Coordinator.Reads.PinSystem(Partition);
                using var records = Coordinator.Reads.PinAny(Partition);
                Send(FrameType.LeasesReply, LeasePage.Of(system, records, request, remainingMs).Encode);
            });
        }
    }
}
