using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Client.Listing;

/// <summary>Merges the runs of a range's copies. It holds one record of each run at a time.</summary>
internal static class RunMerge
{
    private static readonly Comparer<Head> s_order = Comparer<Head>.Create(
        static (x, y) => KeyComparer.Instance.Compare(x.Key, y.Key) is var order and not 0 ? order : y.Run - x.Run);

    /// <summary>Returns the records in key order. Of those with one key, the one of the last run counts.</summary>
    /// <param name="runs">Each has the time up to which its records have expired.</param>
    public static IEnumerable<ScanRecord> Of(IReadOnlyList<(IEnumerable<ListedRecord> Records, ulong TimeMs)> runs)
    {
        var cursors = runs.Select(run => run.Records.GetEnumerator()).ToArray();
        var heads = new PriorityQueue<int, Head>(s_order);
        for (var run = 0; run < cursors.Length; run++)
            if (cursors[run].MoveNext()) heads.Enqueue(run, new Head(cursors[run].Current.Record.Key, run));
        for (ReadOnlyMemory<byte> last = default; heads.TryPeek(out var run, out _);)
        {
            var (record, loadValue) = cursors[run].Current;
            if (cursors[run].MoveNext()) heads.DequeueEnqueue(run, new Head(cursors[run].Current.Record.Key, run));
            else heads.Dequeue();
            if (record.Key.Span.SequenceEqual(last.Span)) continue;
            last = record.Key;
            if (record.ExpiresAtMs <= runs[run].TimeMs) continue;
            yield return loadValue is null ? record : record with { Value = loadValue() };
        }
    }

    private readonly record struct Head(ReadOnlyMemory<byte> Key, int Run);
}
