using KvStore.Core.Health;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Health;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

internal sealed class LayoutDiagnosisTests
{
    private const ulong MiB = 1 << 20;

    /// <summary>The check and the placement have the rules apart, because kvctl has no placement.</summary>
    [Test]
    public void A_spread_is_broken_exactly_until_a_rebalance()
    {
        var brokenSeeds = 0;
        for (ulong seed = 1; seed <= 100; seed++)
        {
            var random = new Prng(seed);
            var (nodes, zones) = (3 + random.Next(7), 1 + random.Next(4));
            var cluster = SettledCluster.Of(new string('-', nodes), partitions: 32);
            var before = Reported.TopologyOf(cluster);
            (string Node, string Zone)[] labels =
                [.. before.Members.Select(member => (member.Name, $"z{random.Next(zones)}"))];
            cluster.Apply(new ChangeRequest.Rearrange
            {
                Zones = labels,
                PreferredZones = [.. labels.Select(label => label.Zone).Distinct().Take(random.Next(3))],
            });
            var after = Reported.TopologyOf(cluster);
            Spread.Broken(after).ShouldBe(0, $"seed {seed}");
            var broken = Spread.Broken(after with { Replicas = before.Replicas });
            broken.ShouldBe(RejectedByPlacement(cluster.Topology, before), $"seed {seed}");
            if (broken > 0) brokenSeeds++;
        }

        brokenSeeds.ShouldBeGreaterThan(30);
    }

    [Test]
    public void Status_and_doctor_advise_a_rebalance_for_partitions_that_lie_in_one_of_two_zones()
    {
        var members = Reported.Cluster("aaabb").Topology.Members;
        var old = Reported.Cluster("-----").Topology;
        var cluster = new SettledCluster(old.Next(members));
        var health = Reported.HealthOf(cluster);
        var finding = LayoutDiagnosis.Of(health).Skip(1).ShouldHaveSingleItem();
        finding.What.ShouldMatch(@"^\d+ of 128 partitions break the zone rules$");
        finding.Advice.ShouldBe("Run 'sudo kvctl cluster rebalance'.");
        StatusDocument.Remarks(health).ShouldBe([$"{finding.What}. {finding.Advice}"]);
        cluster.Apply(new ChangeRequest.Rebalance([]));
        LayoutDiagnosis.Of(Reported.HealthOf(cluster)).ShouldHaveSingleItem().Advice.ShouldEndWith("--prefer-zone a'.");
        cluster.Apply(new ChangeRequest.Rearrange { PreferredZones = ["a"] });
        LayoutDiagnosis.Of(Reported.HealthOf(cluster)).ShouldBeEmpty();
    }

    [TestCase("---ab", "n1, n2 and n3 have no zone, so replicas are not spread over zones")]
    [TestCase("-----", null)]
    [TestCase("abcab", null)]
    [TestCase("aaab", null)]
    [TestCase("aaabb", "Neither zone may fail, because none is preferred")]
    public void A_missing_zone_or_preference_is_named(string zones, string? said) =>
        LayoutDiagnosis.Of(Reported.HealthOf(Reported.Cluster(zones))).Select(finding => finding.What)
            .SingleOrDefault().ShouldBe(said);

    [TestCase(6, "{shop}", 115, "85.8% of the data: 115.0 MiB on each of")]
    [TestCase(3, "{shop}", 115, "85.8% of the data")]
    [TestCase(6, "{etcd}", 115, "all keys of etcd's clients")]
    [TestCase(3, "{etcd}", 115, null)]
    [TestCase(6, "{shop}", 25, null)]
    public void A_partition_with_most_of_the_data_is_named(int nodes, string tag, int mebibytes, string? said)
    {
        var large = KeyPartition.Of(System.Text.Encoding.UTF8.GetBytes(tag), 128);
        ulong BytesOf(int partition) => partition == large ? (ulong)mebibytes * MiB : 19 * MiB / 127;
        var health = Reported.HealthOf(Reported.Cluster(new string('-', nodes)), status => status with
        {
            Sizes =
            [
                .. Enumerable.Range(0, 128).Where(partition => status.LeaderOf(partition) == status.Node)
                    .Select(partition => new PartitionSize((ushort)partition, BytesOf(partition))),
            ],
        });
        var findings = LayoutDiagnosis.Of(health).Select(finding => $"{finding.What}. {finding.Advice}");
        if (said is null) findings.ShouldBeEmpty();
        else findings.ShouldHaveSingleItem().ShouldContain(said);
    }

    /// <summary>A node of an older release reports no sizes.</summary>
    [Test]
    public void No_partition_is_named_while_the_sizes_of_others_are_unknown() =>
        LayoutDiagnosis.Of(Reported.HealthOf(
            Reported.Cluster("------"), status => status with { Sizes = [new(0, 900 * MiB)] }))
            .ShouldBeEmpty();

    [TestCase(3, 6, "15 of 15 pairs of nodes would stop partitions, and after a regrouping only that of 6")]
    [TestCase(6, 9, "of 36 pairs of nodes would stop partitions, and after a regrouping only that of 9")]
    [TestCase(6, 6, null)]
    [TestCase(6, 7, null)]
    public void A_regrouping_is_advised_if_it_gains_much(int formed, int grown, string? said)
    {
        var cluster = Reported.Cluster(new string('-', formed));
        for (var node = formed + 1; node <= grown; node++)
            cluster.Apply(new ChangeRequest.Join(SettledCluster.Node($"n{node}")));
        var topology = Reported.TopologyOf(cluster);
        LayoutDiagnosis.MayRegroup(topology).ShouldBeTrue();
        var plan = Reported.PlanOf(cluster, new ChangeRequest.Rearrange { Regroups = true });
        var finding = LayoutDiagnosis.OfRegrouping(topology, plan);
        if (said is null) finding.ShouldBeNull();
        else finding!.What.ShouldEndWith(said);
    }

    [Test]
    public void No_regrouping_is_planned_while_a_node_is_down()
    {
        LayoutDiagnosis.MayRegroup(Reported.TopologyOf(Reported.Cluster("------", "n1"))).ShouldBeFalse();
    }

    /// <summary>Counts the partitions of an older placement that the rules of a topology would change.</summary>
    private static int RejectedByPlacement(Topology topology, TopologyReply older)
    {
        var rules = new ZoneRules(topology.Members, topology.Layout);
        return Enumerable.Range(0, older.PartitionCount).Count(partition =>
        {
            var nodes = Array.ConvertAll(older.ReplicasOf(partition).ToArray(), node => node - 1);
            return !rules.MayLead(nodes[0])
                || nodes.Index().Any(node => !rules.Allow(nodes.AsSpan(0, node.Index), node.Item, leaving: -1));
        });
    }
}
