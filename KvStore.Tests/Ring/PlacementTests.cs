using CsCheck;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

internal sealed class PlacementTests
{
    /// <summary>3 to 50 nodes, weights 1 to 4, 1 to 6 zones, P from 20 per node upwards.</summary>
    private static readonly Gen<(ClusterMember[] Members, int Partitions)> AnyCluster =
        from count in Gen.Int[3, 50]
        from zones in Gen.OneOf(Gen.Const(1), Gen.Int[2, 6])
        from weights in Gen.OneOf(Gen.Const(1), Gen.Int[1, 4]).Array[count]
        from zoneOf in Gen.Int[0, zones - 1].Array[count]
        from doubling in Gen.Int[0, 1]
        select (
            Enumerable.Range(0, count).Select(i => Clusters.Member(i + 1, $"z{zoneOf[i]}", weights[i])).ToArray(),
            Math.Min(4096, Clusters.EnoughPartitions(count) << doubling));

    [Test]
    [Slow]
    public void Three_to_fifty_equal_nodes_stay_within_the_caps_and_a_join_moves_little()
    {
        for (var nodes = 3; nodes < 50; nodes++)
        {
            var partitions = Clusters.EnoughPartitions(nodes + 1);
            var before = Placement.Place(Clusters.Of(nodes), partitions);
            PlacementRules.Check(before, Clusters.Of(nodes));
            var after = Placement.Place(Clusters.Of(nodes + 1), partitions, before);
            PlacementRules.Check(after, Clusters.Of(nodes + 1));
            AssertNothingMovedNeedlessly(before, after, Clusters.Of(nodes + 1), partitions);
            (after.MovesFrom(before) * (nodes + 1)).ShouldBeLessThanOrEqualTo((int)(1.4 * 3 * partitions), $"{nodes} nodes");
        }
    }

    [Test]
    [Slow]
    public void Growing_one_by_one_to_fifty_nodes_stays_within_the_bounds_at_every_step()
    {
        var placement = Placement.Place(Clusters.Of(3), 1024);
        for (var nodes = 4; nodes <= 50; nodes++)
        {
            var grown = Placement.Place(Clusters.Of(nodes), 1024, placement);
            PlacementRules.Check(grown, Clusters.Of(nodes));
            AssertNothingMovedNeedlessly(placement, grown, Clusters.Of(nodes), 1024);
            (grown.MovesFrom(placement) * nodes).ShouldBeLessThanOrEqualTo((int)(1.4 * 3 * 1024), $"{nodes} nodes");
            placement = grown;
        }
    }

    [Test]
    public void Any_cluster_is_placed_within_the_caps_in_distinct_zones() => AnyCluster.Sample(
        cluster =>
        {
            var placement = Placement.Place(cluster.Members, cluster.Partitions);
            PlacementRules.Check(placement, cluster.Members);
        },
        iter: 60, print: Print);

    [Test]
    public void Placing_again_moves_nothing() => AnyCluster.Sample(
        cluster =>
        {
            var placement = Placement.Place(cluster.Members, cluster.Partitions);
            var again = Placement.Place([.. cluster.Members.Reverse()], cluster.Partitions, placement);
            AssertSame(again, placement);
            AssertSame(Placement.Place(cluster.Members, cluster.Partitions), placement);
        },
        iter: 30, print: Print);

    [Test]
    public void A_leaving_node_is_drained_and_nothing_else_moves_when_the_rest_has_capacity() =>
        AnyCluster.Where(c => c.Members.Length > 3 && NoZones(c.Members)).Sample(
        cluster =>
        {
            var before = Placement.Place(cluster.Members, cluster.Partitions);
            var leaver = cluster.Members[cluster.Partitions % cluster.Members.Length];
            ClusterMember[] after = [.. cluster.Members.Select(m => m.Id == leaver.Id ? m with { State = MemberState.Leaving } : m)];
            var placement = Placement.Place(after, cluster.Partitions, before);
            placement.ReplicasOn(leaver.Id).ShouldBe(0);
            ClusterMember[] rest = [.. after.Where(m => m.TakesReplicas)];
            PlacementRules.Check(placement, rest);
            if (IsEqualWeight(cluster.Members)) placement.MovesFrom(before).ShouldBe(before.ReplicasOn(leaver.Id));
            AssertSame(Placement.Place(rest, cluster.Partitions, before), placement);
        },
        iter: 20, print: Print);

    [Test]
    public void A_third_zone_is_used_by_every_partition_as_soon_as_it_exists()
    {
        ClusterMember[] two = [.. Enumerable.Range(1, 6).Select(n => Clusters.Member(n, n % 2 == 0 ? "a" : "b"))];
        ClusterMember[] three = [.. two, Clusters.Member(7, "c"), Clusters.Member(8, "c")];
        var before = Placement.Place(two, 256);
        var after = Placement.Place(three, 256, before);
        PlacementRules.Check(after, three);
        (after.ReplicasOn(new NodeId(7)) + after.ReplicasOn(new NodeId(8))).ShouldBe(256);
    }

    [Test]
    public void Random_joins_leaves_and_weight_changes_keep_the_caps() => Gen.ULong.Sample(
        seed =>
        {
            var random = new Prng(seed);
            var next = 7;
            List<ClusterMember> members = [.. Enumerable.Range(1, 6).Select(n => Clusters.Member(n, $"z{random.Next(4)}", random.Next(1, 4)))];
            var placement = Placement.Place(members, 256);
            for (var step = 0; step < 12; step++)
            {
                var at = random.Next(members.Count);
                if (members.Count > 3 && random.Chance(1, 3)) members.RemoveAt(at);
                else if (random.Chance(1, 3)) members[at] = members[at] with { Weight = random.Next(1, 5) };
                else members.Add(Clusters.Member(next++, $"z{random.Next(4)}", random.Next(1, 4)));
                placement = Placement.Place(members, 256, placement);
                PlacementRules.Check(placement, members);
            }
        },
        iter: 25);

    [Test]
    public void The_preferred_primary_stays_first_where_it_may()
    {
        var before = Placement.Place(Clusters.Of(9), 256);
        var after = Placement.Place(Clusters.Of(10), 256, before);
        var changed = Partitions(256).Count(p => before.NodesOf(p)[0] != after.NodesOf(p)[0]);
        // The new node must become first for at least 0.85 of its share of 25.6.
        changed.ShouldBeInRange(21, 40);
    }

    [TestCase(2)]
    [TestCase(0)]
    public void Fewer_than_three_members_are_refused(int count) =>
        Should.Throw<PlacementException>(() => Placement.Place(Clusters.Of(count), 256)).Message.ShouldContain("needs 3 nodes");

    [Test]
    public void A_leaving_member_does_not_count_as_one_of_three() =>
        Should.Throw<PlacementException>(() => Placement.Place([Clusters.Member(1), Clusters.Member(2), Clusters.Member(3, state: MemberState.Leaving)], 256));

    [Test]
    public void Three_nodes_of_any_weight_hold_everything()
    {
        var placement = Placement.Place([Clusters.Member(1, weight: 9), Clusters.Member(2), Clusters.Member(3)], 64);
        for (ushort node = 1; node <= 3; node++)
        {
            placement.ReplicasOn(new NodeId(node)).ShouldBe(64);
            placement.PrimariesOn(new NodeId(node)).ShouldBeLessThanOrEqualTo(25);
        }
    }

    [TestCase(3, 64)]
    [TestCase(4, 128)]
    [TestCase(12, 256)]
    [TestCase(13, 512)]
    [TestCase(100, 2048)]
    public void A_new_cluster_has_at_least_twenty_partitions_for_each_node(int nodes, int partitions) =>
        Topology.PartitionsFor(nodes).ShouldBe(partitions);

    [Test]
    public void The_largest_cluster_is_placed_within_the_caps()
    {
        var placement = Placement.Place(Clusters.Of(99), 4096);
        PlacementRules.Check(placement, Clusters.Of(99));
        PlacementRules.Check(Placement.Place(Clusters.Of(100), 4096, placement), Clusters.Of(100));
    }

    /// <summary>Every replica that moved left a node above its new cap or was needed to bring the new node to its minimum share.</summary>
    private static void AssertNothingMovedNeedlessly(Placement before, Placement after, ClusterMember[] members, int partitions)
    {
        var share = 3.0m * partitions / members.Length;
        var cap = (int)Math.Ceiling(1.10m * share);
        var excess = members.Sum(m => Math.Max(0, before.ReplicasOn(m.Id) - cap));
        var missing = members.Sum(m => Math.Max(0, (int)Math.Floor(0.90m * share) - before.ReplicasOn(m.Id)));
        after.MovesFrom(before).ShouldBeLessThanOrEqualTo(Math.Max(excess, missing), $"{members.Length} nodes");
    }

    private static void AssertSame(Placement a, Placement b)
    {
        foreach (var partition in Partitions(b.PartitionCount)) a.NodesOf(partition).ToArray().ShouldBe(b.NodesOf(partition).ToArray());
    }

    private static bool NoZones(IReadOnlyList<ClusterMember> members) => members.Select(m => m.Zone).Distinct().Count() == 1;

    private static bool IsEqualWeight(ClusterMember[] members) => members.Select(m => m.Weight).Distinct().Count() == 1;

    private static IEnumerable<PartitionId> Partitions(int count) => Enumerable.Range(0, count).Select(p => new PartitionId((ushort)p));

    private static string Print((ClusterMember[] Members, int Partitions) cluster) =>
        $"P={cluster.Partitions} " + string.Join(' ', cluster.Members.Select(m => $"{m.Id}:{m.Zone}:{m.Weight}"));
}
