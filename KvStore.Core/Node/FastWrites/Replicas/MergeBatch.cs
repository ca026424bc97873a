using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// The first detached writes of a list, as many as one message takes. The owner of the list takes them from it, and a thread that may wait for the disk reads
/// them.
/// </summary>
/// <param name="durable">
/// How far the WAL is synced, or null for all of it. If an unsynced write were merged and then lost in a crash, the next
/// write could get the same time, and would count as merged.
/// </param>
/// <param name="maxBytes">A larger write takes a message of its own.</param>
internal sealed class MergeBatch(
    PartitionId partition, DetachedList list, NodeId author, Lsn? durable = null, int maxBytes = MergeBatch.MaxBytes)
{
    public const int MaxBytes = 1 << 20;

    /// <summary>The leader logs them all in one slice, and other partitions wait meanwhile.</summary>
    private const int MaxWrites = 256;

    private readonly List<(DetachedWrite Write, MergeHead Head)> _writes =
    [
        .. list.Front(maxBytes, MaxWrites)
            .TakeWhile(write => durable is null || write.Lsn <= durable)
            .Select(write => (write, new MergeHead(author, write.Time, write.Seen))),
    ];

    public bool IsEmpty => _writes.Count == 0;

    public ulong FirstTime => _writes[0].Head.Time;

    public ulong LastTime => _writes[^1].Head.Time;

    /// <summary>
    /// The message for the leader, and the time of the last write in it. Null if the first one cannot be read. The message ends before an unreadable write:
    /// if a later one were merged, that one would count as merged, and be lost without a trace.
    /// </summary>
    /// <param name="tryRead">
    /// Appends the operations of a write. It is also called for the writes after an unreadable one, because often several are unreadable, and each counts as
    /// lost only after a timeout.
    /// </param>
    public (ByteBuffer Message, ulong Through)? Read(Func<DetachedWrite, ByteBuffer, bool> tryRead)
    {
        var (message, operations) = (new ByteBuffer(), new ByteBuffer());
        var (through, isFront) = (0UL, true);
        MergeMessage.Begin(message, partition);
        foreach (var (write, head) in _writes)
        {
            operations.Clear();
            isFront &= tryRead(write, operations);
            if (!isFront) continue;
            MergeMessage.Add(message, head, operations.Written);
            through = head.Time;
        }

        return through == 0 ? null : (message, through);
    }
}
