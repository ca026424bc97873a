using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>Protection that the cluster has lost, or only seems to have, reaches the operator.</summary>
internal sealed class ZoneProtectionTests
{
    private static readonly DateTimeOffset s_now = DateTimeOffset.UnixEpoch;

    [TestCase("aaab", true)]
    [TestCase("aacb", true)]
    [TestCase("aabb", false)]
    [TestCase("acdb", false)]
    [TestCase("--ab", false)]
    public void A_zone_without_replicas_is_degraded_unless_three_others_have_them(string zones, bool isDegraded)
    {
        const string Gap = "zone b has no current replica of 128 of 128 partitions";
        var cluster = Reported.Rebuilt(zones, "n4");
        cluster.Start("n4");
        var health = Reported.HealthOf(cluster);
        health.Level.ShouldBe(isDegraded ? HealthLevel.Degraded : HealthLevel.Healthy);
        Check(health).Code.ShouldBe(isDegraded ? MonitoringState.Warning : MonitoringState.Ok);
        Doctor(health).Contains(Gap, StringComparison.Ordinal).ShouldBe(isDegraded);
    }

    [Test]
    public void A_zone_lacks_replicas_until_its_return_has_ended_but_a_new_zone_has_lost_nothing([Values] bool isNew)
    {
        var cluster = isNew ? Reported.Cluster("aaa") : Reported.Rebuilt("aaab", "n4");
        cluster.Start("n4");
        cluster.Begin(isNew ? new ChangeRequest.Join(SettledCluster.Node("n4", "b")) : new ChangeRequest.Return(["n4"]));
        var health = Reported.HealthOf(cluster, status => status with { Moves = [new() { Partition = 7, Voters = [1, 2, 3] }] });
        health.ZoneGaps.ShouldBe(isNew ? [] : [new ZoneGap("b", 1)]);
    }

    [Test]
    public void A_refused_return_reaches_check_and_doctor()
    {
        var cluster = Reported.Rebuilt("----", "n4");
        cluster.Start("n4");
        var health = Reported.HealthOf(cluster, status => status with { RebuildNotes = [new(4, "Free space.", IsRefused: true)] });
        Check(health).Line.ShouldStartWith("KVD WARNING: all 4 nodes are up, n4 is waiting for disk space");
        Doctor(health).ShouldContain("n4 stays absent, and has no current replicas. Free space.");
    }

    [Test]
    public void Check_warns_of_a_pause()
    {
        var cluster = Reported.Cluster("----");
        cluster.Apply(new ChangeRequest.Pause());
        Check(Reported.HealthOf(cluster)).Line.ShouldMatch("^KVD WARNING: .*moves are paused");
    }

    [TestCase("berlin", "Berlin", true)]
    [TestCase("berlin", "berlin ", true)]
    [TestCase("berlin", "\"berlin\"", true)]
    [TestCase("berlin", "berln", true)]
    [TestCase("berlin", "berlinn", true)]
    [TestCase("berlin", "berlim", true)]
    [TestCase("berlin", "b\u0435rlin", true)]
    [TestCase("rome", "roem", true)]
    [TestCase("eu-west-1", "eu_west1", true)]
    [TestCase("rack1", "rack-01", true)]
    [TestCase("rack1", "rack2", false)]
    [TestCase("rack1", "rack10", false)]
    [TestCase("r1-11", "r11-1", false)]
    [TestCase("us-east-1a", "us-east-1b", false)]
    [TestCase("siteA", "siteB", false)]
    [TestCase("zonex", "zoney", false)]
    [TestCase("east", "west", false)]
    [TestCase("fra", "gra", false)]
    [TestCase("a", "b", false)]
    public void Near_twins_are_recognised(string one, string other, bool areTwins)
    {
        ZoneNames.AreTwins(one, other).ShouldBe(areTwins);
        ZoneNames.AreTwins(other, one).ShouldBe(areTwins);
    }

    [Test]
    public void A_misspelt_zone_is_named_by_the_plan_the_join_the_status_and_doctor()
    {
        const string Twins = "The zones 'A' and 'a' have similar names";
        var cluster = Reported.Cluster("abc");
        var reply = cluster.Begin(new ChangeRequest.Join(SettledCluster.Node("n4", "A")));
        reply.Warnings[0].ShouldBe("This adds the zone A. The zones so far: a, b and c.");
        reply.Warnings[1].ShouldStartWith(Twins);
        ZoneNames.Changes(Reported.TopologyOf(cluster), reply.Operation!).ShouldBe(reply.Warnings);

        var health = Reported.HealthOf(cluster, status => status.Node == 4 ? status with { ConfiguredZone = "a" } : status);
        Doctor(health).ShouldContain(Twins);
        StatusDocument.Text(health, color: false).ShouldContain(Twins);
        StatusDocument.Text(health, color: false).ShouldContain("n4 is in zone A, but its node.zone is a.");
    }

    [Test]
    public void Each_change_that_ends_a_zone_says_so()
    {
        ChangeRequest[] changes =
        [
            new ChangeRequest.Replace("n4", SettledCluster.Node("n5", "b")),
            new ChangeRequest.Leave("n4"),
            new ChangeRequest.Rearrange { Zones = [("n4", "b")] },
        ];
        foreach (var change in changes)
        {
            Reported.PlanOf(Reported.Cluster("aabc"), change).Warnings.ShouldHaveSingleItem()
                .ShouldStartWith("This ends the zone c, because no member stays in it. The loss of");
        }
    }

    private static MonitoringState Check(ClusterHealth health) => MonitoringState.Of(health, snapshotAge: null, s_now);

    private static string Doctor(ClusterHealth health) =>
        string.Join('\n', Diagnosis.Of(health, s_now).Select(finding => $"{finding.What}. {finding.Advice}"));
}
