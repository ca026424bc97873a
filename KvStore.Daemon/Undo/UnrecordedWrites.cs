using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Undo;

/// <summary>
/// Finds the keys that programs have written since a time, where only manual changes are recorded. Their history does
/// not show them, but the revisions of their records do.
/// </summary>
/// <param name="scan">Reads one page.</param>
/// <param name="isLeftAlone">Whether no rollback wants a key, although it has no lease.</param>
internal sealed class UnrecordedWrites(
    Func<ScanRequest, Task<ScanPage>> scan, Func<ReadOnlyMemory<byte>, Task<bool>>? isLeftAlone = null)
{
    private const int MaxNamedKeys = 100;

    /// <summary>Returns a step with an obstacle for each such key that a plan lacks.</summary>
    public async Task<List<UndoStep>> SinceAsync(byte[] prefix, HistoryPoint point, UndoPlan plan)
    {
        var planned = plan.Steps.Select(step => step.Key).ToHashSet(KeyComparer.Instance);
        var request = new ScanRequest
        {
            Consistency = ReadConsistency.Quorum,
            Prefix = prefix,
            KeysOnly = true,
            LimitRecords = Limits.ScanRecords,
        };
        var steps = new List<UndoStep>();
        await foreach (var record in ScanPages.ReadAsync(request, scan).SelectMany(page => page.Records))
        {
            if (record.Lease != 0 || record.Revision.WallMs <= point.LatestMs || planned.Contains(record.Key)) continue;
            if (plan.Policies.Find(record.Key.Span) is not { IsManual: true }) continue;
            if (isLeftAlone is not null && await isLeftAlone(record.Key)) continue;
            if (steps.Count == MaxNamedKeys)
                return [.. steps, new(prefix) { Obstacle = Obstacle.MoreUnrecorded(prefix) }];
            steps.Add(new UndoStep(record.Key.ToArray()) { Obstacle = Obstacle.Unrecorded(record.Key) });
        }

        return steps;
    }
}
