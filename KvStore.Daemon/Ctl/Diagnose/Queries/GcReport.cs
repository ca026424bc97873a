using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Diagnose.Queries;

/// <summary>A node that holds back the GC horizon.</summary>
/// <param name="AwayMs">How long the node has been unreachable.</param>
/// <param name="LeftMs">The time until tombstones are no longer kept for it.</param>
/// <param name="Partitions">The affected partitions.</param>
internal sealed record GcBlocker(FloorObstacle Why, ushort Node, ulong AwayMs, ulong LeftMs, IReadOnlyList<ushort> Partitions);

/// <summary>What holds back the GC horizon, as the primaries report it.</summary>
/// <param name="Partitions">The number of partitions checked.</param>
/// <param name="Unanswered">The number of partitions whose primary did not respond.</param>
internal sealed record GcReport(int Partitions, int Unanswered, IReadOnlyList<GcBlocker> Blockers)
{
    /// <param name="partitions">The partitions to check.</param>
    /// <param name="answers">The replies of the nodes that answered.</param>
    public static GcReport Of(IReadOnlyCollection<ushort> partitions, IEnumerable<FloorsReply> answers)
    {
        var horizons = answers.SelectMany(answer => answer.Floors).Where(horizon => partitions.Contains(horizon.Partition)).ToList();
        var blockers = horizons.Where(horizon => horizon.Obstacle != FloorObstacle.None).GroupBy(horizon => (horizon.Obstacle, horizon.Node))
            .OrderBy(group => group.Key)
            .Select(group => new GcBlocker(
                group.Key.Obstacle, group.Key.Node, group.Max(horizon => horizon.AwayMs), group.Max(horizon => horizon.LeftMs),
                [.. group.Select(horizon => horizon.Partition).Distinct().Order()]));
        return new GcReport(partitions.Count, partitions.Count - horizons.Select(horizon => horizon.Partition).Distinct().Count(), [.. blockers]);
    }
}
