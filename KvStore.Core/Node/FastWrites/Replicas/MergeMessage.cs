using System.Buffers.Binary;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Detached writes on their way to the leader: u16 partition, then of each write u32 length and the Merge entry that the leader is to log. The leader
/// fills in the entry's header. The answer is u16 partition, u64 time up to which the leader has applied the sender's writes.
/// </summary>
internal static class MergeMessage
{
    public const int AnswerBytes = 10;
    private const int HeadBytes = sizeof(ushort);

    public static void Begin(ByteBuffer message, PartitionId partition) => BinaryPrimitives.WriteUInt16LittleEndian(message.Take(HeadBytes), partition.Value);

    /// <param name="operations">As in a log entry: a count, then the operations.</param>
    public static void Add(ByteBuffer message, in MergeHead write, ReadOnlySpan<byte> operations)
    {
        BinaryPrimitives.WriteInt32LittleEndian(message.Take(sizeof(int)), MergeHead.End + operations.Length);
        var head = message.Take(MergeHead.End);
        head.Clear();
        write.Write(head);
        message.Append(operations);
    }

    /// <summary>Returns the partition of a message and the bytes of its writes, or null if the message is too short.</summary>
    public static PartitionId? PartitionOf(ReadOnlySpan<byte> message, out ReadOnlySpan<byte> writes)
    {
        writes = message.Length < HeadBytes ? default : message[HeadBytes..];
        return message.Length < HeadBytes ? null : new PartitionId(BinaryPrimitives.ReadUInt16LittleEndian(message));
    }

    /// <summary>Takes the next entry off the message. False at its end, or if the rest is malformed.</summary>
    public static bool TryTake(ref ReadOnlySpan<byte> writes, out byte[] entry)
    {
        entry = [];
        if (writes.Length < sizeof(int)) return false;
        var length = BinaryPrimitives.ReadInt32LittleEndian(writes);
        if (length < MergeHead.End || length > writes.Length - sizeof(int)) return false;
        entry = writes.Slice(sizeof(int), length).ToArray();
        writes = writes[(sizeof(int) + length)..];
        return true;
    }
}
