using KvStore.Core.Node.Cluster.Health;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

public sealed class DowntimeTrackerTests
{
    private const long Second = 1_000_000_000;
    private static readonly NodeId s_n5 = new(5);

    [Test]
    public void Downtime_begins_when_the_last_member_loses_contact_with_a_node()
    {
        var downtimes = new DowntimeTracker();
        downtimes.Update([(s_n5, false)], 100 * Second).ShouldContainKeyAndValue(s_n5, 0UL);
        downtimes.Update([(s_n5, false)], 160 * Second).ShouldContainKeyAndValue(s_n5, 60_000UL);

        // Only other nodes receive its heartbeats. Then it restarts.
        downtimes.Update([(s_n5, true)], 2_000 * Second).ShouldBeEmpty();
        downtimes.Update([(s_n5, false)], 2_001 * Second).ShouldContainKeyAndValue(s_n5, 1_000UL);
    }
}
