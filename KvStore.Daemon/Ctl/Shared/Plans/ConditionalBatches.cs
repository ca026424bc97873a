using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Sends the conditional writes of a plan in as few batches as possible, and stops at the first that fails.</summary>
internal sealed class ConditionalBatches
{
    /// <summary>More than an operation takes beside its key and its value.</summary>
    private const int OperationBytes = 64;

    private readonly List<List<WriteOperation>> _batches = [];

    /// <param name="costOf">Returns the <see cref="HistoryCost"/> of a write.</param>
    public ConditionalBatches(IEnumerable<WriteOperation> writes, int partitions, Func<WriteOperation, int>? costOf = null)
    {
        foreach (var partition in writes.GroupBy(write => KeyPartition.Of(write.Key.Span, partitions)))
        {
            var (room, historyRoom) = (0, 0);
            foreach (var write in partition)
            {
                var bytes = OperationBytes + write.Key.Length + write.Value.Length;
                var cost = costOf?.Invoke(write) ?? 0;
                if (bytes > room || cost > historyRoom || _batches[^1].Count == Limits.BatchOperations)
                {
                    _batches.Add([]);
                    (room, historyRoom) = (Limits.BatchBytes, HistoryPolicy.BaselineBytes);
                }

                _batches[^1].Add(write);
                room -= bytes;
                historyRoom -= cost;
            }
        }
    }

    /// <summary>Whether all writes take effect together, so that watchers see one update.</summary>
    public bool IsAtomic => _batches.Count <= 1;

    public bool HasWritten { get; private set; }

    public static KvException Conflict(ReadOnlySpan<byte> key) =>
        new(KvError.ConditionFailed, $"'{Reporting.KeyText.Display(key)}' has changed since it was read, and was not overwritten", Outcome.NotApplied)
        {
            Advice = "look at its new value, and then repeat the command",
        };

    /// <exception cref="KvException">A key has changed since it was read, or a batch has failed.</exception>
    public async Task RunAsync(KvClient client, UndoHint? undo, CancellationToken cancellation)
    {
        foreach (var batch in _batches)
        {
            try
            {
                var results = await client.BatchAsync(batch.ToArray().AsMemory(), WriteOptions.Strong, cancellation: cancellation);
                undo?.Note(results[0]);
                HasWritten = true;
            }
            catch (KvException conflict) when (conflict.Code == KvError.ConditionFailed)
            {
                throw Conflict(batch[conflict.Operation ?? 0].Key.Span);
            }
        }
    }
}
