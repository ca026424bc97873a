using KvStore.Core.Node.Cluster.Rebuilds;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class DowntimeTrackerTests
{
    private const long LongOutageMs = 30_000;
    private static readonly NodeId s_n4 = new(4);
    private static readonly NodeId s_n5 = new(5);

    [Test]
    public void Downtime_begins_when_the_last_member_loses_contact_with_a_node()
    {
        var downtimes = new DowntimeTracker();
        At(downtimes, 100, s_n5).ShouldContainKeyAndValue(s_n5, 0UL);
        At(downtimes, 160, s_n5).ShouldContainKeyAndValue(s_n5, 60_000UL);

        // Only other nodes receive its heartbeats. Then it restarts.
        At(downtimes, 2_000).ShouldBeEmpty();
        At(downtimes, 2_001, s_n5).ShouldContainKeyAndValue(s_n5, 0UL);
        At(downtimes, 2_002, s_n5).ShouldContainKeyAndValue(s_n5, 1_000UL);
    }

    [TestCase(5, 210_000UL)]
    [TestCase(30, 10_000UL)]
    [TestCase(9_000, 10_000UL)]
    public void A_short_outage_pauses_the_timer_and_a_long_one_restarts_it(int seconds, ulong expectedMs)
    {
        var downtimes = new DowntimeTracker();
        At(downtimes, 100, s_n5);
        At(downtimes, 300, s_n5);
        for (var second = 1; second < seconds; second++) At(downtimes, 300 + second, s_n4, s_n5);
        At(downtimes, 300 + seconds, s_n5);
        At(downtimes, 310 + seconds, s_n5)[s_n5].ShouldBe(expectedMs);
    }

    private static Dictionary<NodeId, ulong> At(DowntimeTracker downtimes, int second, params NodeId[] down) =>
        downtimes.Update(down, isOutage: down.Length > 1, LongOutageMs, second * 1000L);
}
