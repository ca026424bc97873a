using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Ageing;

internal sealed class SuspendedClusterTests
{
    private const long NsPerMs = 1_000_000;

    /// <summary>The first heartbeats after a suspension measure a round trip that includes it.</summary>
    [Test]
    public void A_suspension_does_not_postpone_campaigns([Values(10, 70)] int handOverAfterMs)
    {
        using var cluster = new SimCluster(1).Led(2 * AgedCluster.SecondNs);
        cluster.World.Skip(AgedCluster.DayMs * NsPerMs);
        cluster.World.After(handOverAfterMs * NsPerMs, () => cluster[1].HandOver());
        var limitMs = (cluster.World.NowNs / NsPerMs) + 60_000;
        var postponed = cluster.Running.SelectMany(node => node.Replicas).Select(replica => replica.Raft.NextDeadlineMs)
            .Where(dueMs => dueMs > limitMs && dueMs != long.MaxValue);

        cluster.World.RunUntil(postponed.Any, AgedCluster.SecondNs / 2);
        postponed.ShouldBeEmpty();
    }
}
