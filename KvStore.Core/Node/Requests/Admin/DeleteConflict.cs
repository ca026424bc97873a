using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Admin;

/// <summary>Removes a conflict from the journal of its partition. The answer says whether it was there.</summary>
internal readonly ref struct DeleteConflict(ConflictId id) : IRequest<DeleteConflict>
{
    private readonly ConflictId _id = id;

    public static FrameType Type => FrameType.EndConflict;

    public static RequestKind? Kind => null;

    public static DeleteConflict Of(ReadOnlySpan<byte> body) => new(ConflictId.Decode(body));

    void IRequest<DeleteConflict>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (!coordinator.HasPartition<DeleteConflict>(_id.Partition, context)) return;
        using var rental = SpareBuffers.Rent(out var body);
        _id.Encode(body);
        coordinator.Route(new RoutedEnd(coordinator, context, body.Written, _id));
    }

    private sealed class RoutedEnd(Coordinator coordinator, in RequestContext context, ReadOnlySpan<byte> body, ConflictId id)
        : RoutedEntry(coordinator, context, FrameType.EndConflict, body, new PartitionId(id.Partition))
    {
        public override RequestKind Kind => RequestKind.Delete;

        public override bool NeedsMajority => true;

        protected override bool IsObserved => false;

        protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
        {
            var write = SystemWrite(WriteKind.Delete, ConflictJournal.KeyOf(id.Index, id.Operation), default, WriteCondition.None);
            if (shard.TryPostWrite(write)) return true;
            write.Release();
            return false;
        }

        protected override void OnApplied(in WriteEnd end) =>
            End(new Answer(FrameType.EndConflictReply, [end.Existed ? (byte)1 : (byte)0]), KvError.None, Outcome.Applied);

        protected override void OnConditionFailed(in WriteEnd end) => throw new InvalidOperationException("there is no condition");
    }
}
