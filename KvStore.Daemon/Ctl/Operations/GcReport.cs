using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Operations;

/// <summary>A node that keeps deleted records on the disks.</summary>
/// <param name="AwayMs">For how long it has been away.</param>
/// <param name="LeftMs">After how many more ms it does not count any more.</param>
/// <param name="Partitions">Where.</param>
internal sealed record GcBlocker(FloorObstacle Why, ushort Node, ulong AwayMs, ulong LeftMs, IReadOnlyList<ushort> Partitions);

/// <summary>What keeps deleted records on the disks, as the primaries say.</summary>
/// <param name="Partitions">How many were asked about.</param>
/// <param name="Unanswered">Of how many the primary did not answer.</param>
internal sealed record GcReport(int Partitions, int Unanswered, IReadOnlyList<GcBlocker> BlockedReasons)
{
    /// <param name="partitions">Those that were asked about.</param>
    /// <param name="answers">Of the nodes that answered.</param>
    public static GcReport Of(IReadOnlyCollection<ushort> partitions, IEnumerable<FloorsReply> answers)
    {
        var gcHorizons = answers.SelectMany(answer => answer.Floors).Where(gcHorizon => partitions.Contains(gcHorizon.Partition)).ToList();
        var blockedReasons = gcHorizons.Where(gcHorizon => gcHorizon.Obstacle != FloorObstacle.None).GroupBy(gcHorizon => (gcHorizon.Obstacle, gcHorizon.Node)).OrderBy(group => group.Key)
            .Select(group => new GcBlocker(
                group.Key.Obstacle, group.Key.Node, group.Max(gcHorizon => gcHorizon.AwayMs), group.Max(gcHorizon => gcHorizon.LeftMs), [.. group.Select(gcHorizon => gcHorizon.Partition).Distinct().Order()]));
        return new GcReport(partitions.Count, partitions.Count - gcHorizons.Select(gcHorizon => gcHorizon.Partition).Distinct().Count(), [.. blockedReasons]);
    }
}
