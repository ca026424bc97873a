using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Ageing;

internal sealed class JumpReportTests
{
    [Test]
    public void Unconfirmed_jumps_do_not_replace_each_other_for_ever_in_a_full_list()
    {
        using var cluster = new SimCluster(1).Led(3 * AgedCluster.SecondNs);
        for (var n = 0; n < ClockJumps.MaxCount; n++)
            cluster.BodyOf(cluster.SendChange(1, new ChangeRequest.ReportJump(Jump(n))));

        // The restarts make the nodes report at different moments of each second.
        for (var node = 1; node <= 3; node++)
        {
            cluster.Kill(node);
            cluster.Restart(node);
            cluster.World.RunFor(10 * AgedCluster.SecondNs / 3);
        }

        var before = cluster.Topology.Version;
        foreach (var node in cluster.Running)
            node.Coordinator.ThisNode.Clock.Unreported.Enqueue(Jump(ClockJumps.MaxCount + node.Self.Value));
        cluster.World.RunFor(10 * AgedCluster.SecondNs);
        cluster.Topology.Version.ShouldBe(before + 3);
    }

    private static ClockJump Jump(int day) => new(day * AgedCluster.DayMs, (day * AgedCluster.DayMs) + 60_000);
}
