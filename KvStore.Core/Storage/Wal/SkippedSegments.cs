using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>
/// Decides which of the oldest segments a start need not replay. They are those that the log could recycle (<see cref="Retention.Needs"/>), and only keeps
/// for followers. So recovery ends in the same state as if they were gone. The headers are enough to tell.
/// </summary>
internal static class SkippedSegments
{
    /// <param name="segments">The whole log, oldest first.</param>
    /// <param name="applied">The last entry of a partition that is in synced tables.</param>
    public static int Count(List<ScannedSegment> segments, Func<PartitionId, LogIndex> applied) => Math.Max(0, segments.FindLastIndex(
        first => first.Header.Number <= segments[^1].Header.OldestWithDetached && first.Groups.All(group => group.LastIndex <= applied(group.Partition))));

    /// <summary>
    /// Describes the skipped segments for recycling. An entry that was never truncated is at or below the last index in every later header. That bound is
    /// only too high after a truncation, and then a replica forgets some applied entries a segment early.
    /// </summary>
    public static Segment[] Describe(List<ScannedSegment> segments, int count)
    {
        var skipped = new Segment[count];
        for (var i = count - 1; i >= 0; i--)
        {
            skipped[i] = new Segment(segments[i].Header.Number, segments[i].File, (int)segments[i].File.Length);
            foreach (var group in segments[i + 1].Groups)
            {
                var later = i + 1 < count ? skipped[i + 1].Uses.GetValueOrDefault(group.Partition).LastEntry : group.LastIndex;
                skipped[i].Uses[group.Partition] = new SegmentUse(LogIndex.Min(group.LastIndex, later), Lsn.Zero);
            }
        }

        return skipped;
    }
}
