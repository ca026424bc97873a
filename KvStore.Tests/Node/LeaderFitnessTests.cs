using KvStore.Core.Node.Cluster.Leadership;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>Who leads, of two of which one is preferred. Times in ms: round trip, sync.</summary>
public sealed class LeaderFitnessTests
{
    private const NodeCondition Well = NodeCondition.None;

    [TestCase(Well, 1, 1, Well, 1, 1, false, true, Description = "alike")]
    [TestCase(Well, 0, 0, Well, 0, 0, false, true, Description = "nothing measured")]
    [TestCase(Well, 1, 1, Well, 1, 150, false, true, Description = "a busy disk")]
    [TestCase(Well, 1, 60, Well, 1, 1, false, false, Description = "to and fro would be no better")]
    [TestCase(Well, 1, 1, Well, 350, 1, true, true, Description = "hears others late")]
    [TestCase(Well, 350, 1, Well, 1, 1, false, false, Description = "hears others late, and was preferred")]
    [TestCase(Well, 80, 5, Well, 80, 5, false, true, Description = "all far from each other")]
    [TestCase(Well, 350, 1, Well, 350, 1, false, true, Description = "all hear each other late")]
    [TestCase(Well, 1, 1, NodeCondition.DiskFull, 1, 1, true, true)]
    [TestCase(Well, 1, 1, NodeCondition.SlowDisk, 1, 0, true, true)]
    [TestCase(Well, 1, 1, NodeCondition.Starved, 1, 1, true, true)]
    [TestCase(NodeCondition.DiskFull, 1, 1, Well, 1, 1, false, false)]
    [TestCase(NodeCondition.DiskFull, 1, 1, NodeCondition.DiskFull, 1, 1, false, false, Description = "all sick: it stays")]
    [TestCase(NodeCondition.SlowDisk, 1, 900, NodeCondition.DiskFull, 1, 1, true, false, Description = "all sick, and one takes writes")]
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
        other.MustRelieve(leader).ShouldBe(must);
        other.MayRelieve(leader).ShouldBe(mayIfPreferred);

        // Whoever hands over does not get it back at once.
        if (must) leader.MayRelieve(other).ShouldBeFalse();
    }

    [Test]
    public void Waits_twice_as_long_after_each_return_that_was_not_kept()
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
