using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Undo;

/// <summary>Divides the writes of a plan into as few atomic batches as possible.</summary>
internal static class BatchSplit
{
    public const string NotAtomic =
        "the changes are not atomic: that needs one hash tag, and at most 1,000 changes of 16 MiB together";

    /// <summary>More than an operation takes beside its key and its value.</summary>
    private const int OperationBytes = 64;

    /// <param name="costOf">Returns the size of the old value that a write adds to the history.</param>
    public static List<List<T>> Of<T>(IEnumerable<T> items, int partitions, Func<T, WriteOperation> writeOf, Func<T, int> costOf)
    {
        List<List<T>> batches = [];
        foreach (var partition in items.GroupBy(item => KeyPartition.Of(writeOf(item).Key.Span, partitions)))
        {
            var (room, historyRoom) = (0, 0);
            foreach (var item in partition)
            {
                var (write, cost) = (writeOf(item), costOf(item));
                var bytes = OperationBytes + write.Key.Length + write.Value.Length;
                if (bytes > room || cost > historyRoom || batches[^1].Count == Limits.BatchOperations)
                {
                    batches.Add([]);
                    (room, historyRoom) = (Limits.BatchBytes, HistoryPolicy.BaselineBytes);
                }

                batches[^1].Add(item);
                room -= bytes;
                historyRoom -= cost;
            }
        }

        return batches;
    }
}
