using System.Buffers.Binary;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Tells a node without a replica which of its detached writes are merged. Only applied entries count, because others may still be truncated. A replica needs
/// no answer: it applies the merges itself.
/// </summary>
internal static class MergeAnswer
{
    public static void Send(NodeContext context, PartitionStore store, NodeId to) =>
        context.ColdReads.TryPost(store.Id, 0, () => Send(context, store.Id, to, MergeMark.Of(store, to)));

    /// <param name="through">The time up to which the node's writes are merged.</param>
    public static void Send(NodeContext context, PartitionId partition, NodeId to, ulong through)
    {
        Span<byte> answer = stackalloc byte[MergeMessage.AnswerBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(answer, partition.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(answer[2..], through);
        context.Transport.TrySend(to, PeerLane.Control, PeerFrame.Merged, 0, answer);
    }

    public static (PartitionId Partition, ulong Through)? TryRead(ReadOnlySpan<byte> answer) => answer.Length != MergeMessage.AnswerBytes
        ? null
        : (new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(answer)), BinaryPrimitives.ReadUInt64LittleEndian(answer[2..]));
}
