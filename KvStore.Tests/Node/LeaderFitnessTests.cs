using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Which of two nodes leads if one is preferred. The times are round trip and sync, in ms.</summary>
internal sealed class LeaderFitnessTests
{
    private const NodeCondition Healthy = NodeCondition.None;

    [TestCase(Healthy, 1, 1, Healthy, 1, 1, false, true, Description = "alike")]
    [TestCase(Healthy, 0, 0, Healthy, 0, 0, false, true, Description = "nothing measured")]
    [TestCase(Healthy, 1, 1, Healthy, 1, 150, false, true, Description = "a busy disk")]
    [TestCase(Healthy, 1, 60, Healthy, 1, 1, false, false, Description = "to and fro would be no better")]
    [TestCase(Healthy, 1, 1, Healthy, 350, 1, true, true, Description = "slow links")]
    [TestCase(Healthy, 350, 1, Healthy, 1, 1, false, false, Description = "slow links, and was preferred")]
    [TestCase(Healthy, 80, 5, Healthy, 80, 5, false, true, Description = "all far from each other")]
    [TestCase(Healthy, 350, 1, Healthy, 350, 1, false, true, Description = "all links are slow")]
    [TestCase(Healthy, 1, 1, NodeCondition.DiskFull, 1, 1, true, true)]
    [TestCase(Healthy, 1, 1, NodeCondition.SlowDisk, 1, 0, true, true)]
    [TestCase(Healthy, 1, 1, NodeCondition.Starved, 1, 1, true, true)]
    [TestCase(NodeCondition.DiskFull, 1, 1, Healthy, 1, 1, false, false)]
    [TestCase(NodeCondition.DiskFull, 1, 1, NodeCondition.DiskFull, 1, 1, false, false, Description = "all unhealthy: it stays")]
    [TestCase(NodeCondition.SlowDisk, 1, 900, NodeCondition.DiskFull, 1, 1, true, false, Description = "all unhealthy, and one takes writes")]
    [TestCase(NodeCondition.ClockWrong, 1, 1, NodeCondition.DiskFull, 1, 1, true, false)]
    [TestCase(NodeCondition.Drained, 1, 1, NodeCondition.DiskFull, 1, 1, true, false)]
    [TestCase(NodeCondition.Leaving, 1, 1, NodeCondition.DiskFull, 1, 1, false, false)]
    [TestCase(NodeCondition.DiskFull, 1, 1, NodeCondition.SlowDisk, 1, 900, false, false, Description = "and keeps the lead")]
    [TestCase(NodeCondition.SlowDisk, 1, 1, NodeCondition.Starved, 1, 1, false, false)]
    [TestCase(NodeCondition.Leaving, 1, 1, NodeCondition.SlowDisk, 1, 1, false, false)]
    public void Relieves(
        NodeCondition condition, int roundTrip, int sync, NodeCondition leaderCondition, int leaderRoundTrip, int leaderSync, bool must, bool mayIfPreferred)
    {
        var other = Of(condition, roundTrip, sync);
        var leader = Of(leaderCondition, leaderRoundTrip, leaderSync);
        other.MustReplace(leader).ShouldBe(must);
        other.MayReplace(leader).ShouldBe(mayIfPreferred);

        // A node that transfers leadership does not get it back at once.
        if (must) leader.MayReplace(other).ShouldBeFalse();
    }

    [Test]
    public void Waits_twice_as_long_after_each_failed_failback()
    {
        const long second = 1_000_000_000;
        var backOff = new FailbackBackoff();
        backOff.IsOver(second).ShouldBeTrue();
        var waits = new List<long>();
        var now = second;
        for (var i = 0; i < 7; i++)
        {
            backOff.OnLost(now);
            backOff.OnLost(now + 1);
            var begin = now;
            while (!backOff.IsOver(now)) now += second;
            waits.Add((now - begin) / second);
        }

        waits.ShouldBe([20, 40, 80, 160, 320, 600, 600]);
        backOff.OnKept();
        backOff.OnLost(now);
        backOff.IsOver(now + (20 * second)).ShouldBeTrue();
    }

    private static LeaderFitness Of(NodeCondition condition, int roundTripMs, int syncMs) => new(condition, roundTripMs * 1_000_000L, syncMs * 1_000_000L);
}
