using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

internal sealed class ZoneTests
{
    [Test]
    public void With_two_zones_every_partition_has_a_replica_in_each()
    {
        var cluster = SettledCluster.Of("aaabb");
        Spreads(cluster).ShouldBe(["aab", "abb"], ignoreOrder: true);
        cluster.Apply(Prefer("b"));
        Spreads(cluster).ShouldBe(["abb"]);
        PrimaryZones(cluster).ShouldBe(["b"]);
    }

    [Test]
    public void A_preference_among_three_zones_copies_nothing_and_orders_the_replicas()
    {
        var cluster = SettledCluster.Of("abc");
        cluster.Apply(Prefer("c", "a")).Replicas.ShouldBe(0U);
        cluster.Topology.Partitions.Select(partition => ZonesOf(cluster, partition)).Distinct().ShouldBe(["cab"]);
        cluster.Apply(Prefer()).Replicas.ShouldBe(0U);
        PrimaryZones(cluster).ShouldBe(["a", "b", "c"], ignoreOrder: true);
    }

    [Test]
    public void The_next_preferred_zone_leads_while_the_first_is_absent()
    {
        var cluster = SettledCluster.Of("aabbccdd");
        cluster.Apply(Prefer("d", "b"));
        PrimaryZones(cluster).ShouldBe(["d"]);
        cluster.Stop("n7", "n8");
        cluster.Apply(new ChangeRequest.Rebuild([]));
        PrimaryZones(cluster).ShouldBe(["b"]);
    }

    [Test]
    public void Zones_count_only_when_every_member_has_one()
    {
        var cluster = SettledCluster.Of("---", partitions: 64);
        cluster.Apply(new ChangeRequest.Join(SettledCluster.Node("n4", "b")));
        var joined = cluster.Apply(new ChangeRequest.Join(SettledCluster.Node("n5", "c")));
        joined.Replicas.ShouldBe(34U);
        joined.Warnings.ShouldHaveSingleItem().ShouldStartWith("Replicas are not spread over zones, because n1, n2 and n3 have no zone.");
        cluster.Apply(new ChangeRequest.Rearrange { Zones = [("n1", "a"), ("n2", "a"), ("n3", "b")] }).Warnings.ShouldBeEmpty();
        Spreads(cluster).ShouldBe(["abc"]);
    }

    [Test]
    public void A_node_without_a_zone_cannot_turn_the_zone_rules_off()
    {
        var join = new ChangeRequest.Join(SettledCluster.Node("n4", ""));
        Should.Throw<ChangeRefusedException>(() => SettledCluster.Of("aab", partitions: 64).Apply(join))
            .Message.ShouldStartWith("n4 needs a zone, because the members are in a and b. Set node.zone");
        SettledCluster.Of("aaa", partitions: 64).Apply(join).Warnings.ShouldHaveSingleItem().ShouldContain("n4 has no zone");
    }

    [Test]
    public void A_replacement_in_another_zone_restores_the_spread()
    {
        var cluster = SettledCluster.Of("aaabc");
        cluster.Apply(new ChangeRequest.Replace("n1", SettledCluster.Node("x", "b")));
        Spreads(cluster).ShouldBe(["abc"]);
    }

    [Test]
    public void A_wiped_host_stays_in_the_zone_of_the_topology_and_a_node_without_a_zone_inherits_it()
    {
        var cluster = SettledCluster.Of("aabc");
        cluster.Apply(new ChangeRequest.Rearrange { Zones = [("n1", "b")] });
        cluster.Apply(new ChangeRequest.Replace("n1", SettledCluster.Node("n1", "a") with { Address = cluster["n1"].Address }));
        cluster["n1"].Zone.ShouldBe("b");
        cluster.Apply(new ChangeRequest.Replace("n4", SettledCluster.Node("x")));
        cluster["x"].Zone.ShouldBe("c");
    }

    [TestCase("abc", "n9", "a", "a", "no member is called n9")]
    [TestCase("abc", "n1", "a", "x", "no member is in the preferred zone 'x': the zones are a, b and c")]
    [TestCase("abc", "n1", "b", "a", "no member is in the preferred zone 'a'")]
    [TestCase("abc", "n1", "a", "a,a", "name 'a' twice")]
    [TestCase("a--", "n2", "b", "a", "needs a zone for every member, but n3 has no zone")]
    public void A_layout_that_cannot_be_is_refused(string zones, string node, string zone, string preferred, string expected) =>
        Should.Throw<ChangeRefusedException>(() => SettledCluster.Of(zones).Apply(Prefer(preferred.Split(',')) with { Zones = [(node, zone)] }))
            .Message.ShouldContain(expected);

    [Test]
    public void A_cancellation_goes_back_to_before_the_rebalances_that_were_open()
    {
        var cluster = SettledCluster.Of("aabbcc");
        var before = cluster.Topology;
        cluster.Begin(Prefer("a") with { Zones = [("n3", "a")], Weights = [("n1", 2)] });
        var last = cluster.Begin(new ChangeRequest.Rearrange { Zones = [("n5", "b")], Regroups = true });
        cluster.Adjust = view => view with { Unsettled = before.Partitions.ToDictionary(each => each, each => before.ReplicasOf(each).ToArray()) };
        cluster.Begin(new ChangeRequest.Cancel(last.Operation!.Id)).Replicas.ShouldBe(0U);
        cluster.Topology.Members.ShouldBe(before.Members);
        cluster.Topology.Layout.ShouldBe(before.Layout);
        PlacementRules.Check(cluster.Topology);
    }

    private static ChangeRequest.Rearrange Prefer(params string[] zones) => new() { PreferredZones = zones };

    private static string ZonesOf(SettledCluster cluster, PartitionId partition) =>
        string.Concat(cluster.Topology.ReplicasOf(partition).ToArray().Select(node => cluster.Topology.Find(node)!.Zone));

    private static IEnumerable<string> Spreads(SettledCluster cluster) =>
        cluster.Topology.Partitions.Select(partition => string.Concat(ZonesOf(cluster, partition).Order())).Distinct();

    private static IEnumerable<string> PrimaryZones(SettledCluster cluster) =>
        cluster.Topology.Partitions.Select(partition => ZonesOf(cluster, partition)[..1]).Distinct();
}
