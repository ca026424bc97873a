using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Reads the conflict journal of a partition from a position on. Answered by a <see cref="ConflictsReply"/>.</summary>
internal readonly ref struct ListConflicts(ConflictId from) : IRequest<ListConflicts>
{
    private readonly ConflictId _from = from;

    public static FrameType Type => FrameType.Conflicts;

    public static RequestKind? Kind => null;

    public static ListConflicts Of(ReadOnlySpan<byte> body) => new(ConflictId.Decode(body));

    void IRequest<ListConflicts>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<ListConflicts>(_from.Partition, context)) return;
        using var rental = SpareBuffers.Rent(out var body);
        _from.Encode(body);
        coordinator.Route(new RoutedList(coordinator, context, body.Written, _from));
    }

    private sealed class RoutedList(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, ConflictId from)
        : ConfirmedRequest(coordinator, context, FrameType.Conflicts, body, new PartitionId(from.Partition))
    {
        protected override void OnConfirmed() => ReadOnWorker(() =>
        {
            using var view = Coordinator.Reads.PinSystem(Partition);
            Send(FrameType.ConflictsReply, ConflictJournal.ListFrom(view, from, Coordinator.ThisNode.Clock.WallMs).Encode);
        });
    }
}
