using KvStore.Daemon.Undo;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Shared.Plans;

/// <summary>Sends the conditional writes of a plan in as few batches as possible, and stops at the first that fails.</summary>
/// <param name="costOf">Returns the <see cref="HistoryCost"/> of a write.</param>
internal sealed class ConditionalBatches(IEnumerable<WriteOperation> writes, int partitions, Func<WriteOperation, int>? costOf = null)
{
    private readonly List<List<WriteOperation>> _batches = BatchSplit.Of(writes, partitions, write => write, costOf ?? (_ => 0));

    /// <summary>Whether all writes take effect together, so that watchers see one update.</summary>
    public bool IsAtomic => _batches.Count <= 1;

    public bool HasWritten => Applied.Count > 0;

    /// <summary>The writes that were acknowledged, each with the revision that it has given its key.</summary>
    public List<(WriteOperation Write, WireRevision Revision)> Applied { get; } = [];

    public static KvException Conflict(ReadOnlySpan<byte> key) =>
        new(KvError.ConditionFailed, $"'{Reporting.KeyText.Display(key)}' has changed since it was read, and was not overwritten", Outcome.NotApplied)
        {
            Advice = "look at its new value, and then repeat the command",
        };

    /// <exception cref="KvException">A key has changed since it was read, or a batch has failed.</exception>
    public async Task RunAsync(KvClient client, CancellationToken cancellation)
    {
        foreach (var batch in _batches)
        {
            try
            {
                var results =
                    await client.BatchAsync(
                        batch.ToArray().AsMemory(), WriteOptions.Strong, cancellation: cancellation);
                Applied.AddRange(batch.Zip(results, (write, result) => (write, result.Revision)));
            }
            catch (KvException conflict) when (conflict.Code == KvError.ConditionFailed)
            {
                throw Conflict(batch[conflict.Operation ?? 0].Key.Span);
            }
        }
    }
}
