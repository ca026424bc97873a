using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Routing;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.Requests;

/// <summary>Drops the recorded changes of a key, and records that. The answer is empty.</summary>
internal readonly ref struct PurgeHistory(byte[] key) : IRequest<PurgeHistory>
{
    private readonly byte[] _key = key;

    public static FrameType Type => FrameType.PurgeHistory;

    public static RequestKind? Kind => null;

    public static PurgeHistory Of(ReadOnlySpan<byte> body) => body.Length is > 0 and <= Limits.KeyBytes
        ? new(body.ToArray())
        : throw new WireException(WireError.Malformed, $"a key has 1 to {Limits.KeyBytes} bytes");

    void IRequest<PurgeHistory>.Run(Coordinator coordinator, in RequestContext context)
    {
        if (coordinator.ThisNode.Topology.Histories.Find(_key) is null)
            coordinator.Refuse<PurgeHistory>(context, new RequestFault(KvError.NotFound, "no history is kept for this key"));
        else coordinator.Route(new RoutedPurge(coordinator, context, _key));
    }

    private sealed class RoutedPurge(Coordinator coordinator, in RequestContext context, byte[] key)
        : RoutedEntry(coordinator, context, FrameType.PurgeHistory, key, coordinator.ThisNode.Topology.PartitionOf(key))
    {
        public override RequestKind Kind => RequestKind.Delete;

        public override bool NeedsMajority => true;

        protected override bool IsObserved => false;

        protected override bool NeedsAuthor => true;

        protected override bool RunHere(Shard shard, ReadOnlySpan<byte> body)
        {
            var note = (KeyHistoryNote.At(Coordinator.ThisNode, Author) with { IsPurge = true }).Encode();
            var write = PendingWrite.Of([new WriteOperation(WriteKind.Check, key)], Partition, isSystem: false, DeadlineNs, this, note: note);
            if (shard.TryPostWrite(write)) return true;
            write.Release();
            return false;
        }

        protected override void OnApplied(in WriteEnd end) => End(new Answer(FrameType.PurgeHistoryReply, []), KvError.None, Outcome.Applied);

        protected override void OnConditionFailed(in WriteEnd end) => throw new InvalidOperationException("there is no condition");
    }
}
