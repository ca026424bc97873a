using KvStore.Core.Health;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Hosting;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>What the status says about zones, teams and absent members.</summary>
internal sealed class LayoutStatusTests
{
    private static readonly Dictionary<string, Func<SettledCluster>> s_clusters = new()
    {
        ["zones"] = () => Reported.Cluster("abcabcabc", preferred: "b c"),
        ["zone-down"] = () => Reported.Cluster("abcabcabc", "n1 n4 n7"),
        ["zone-rebuilt"] = () => Reported.Rebuilt("abcabcabc", "n1 n4 n7"),
        ["zone-lost"] = () => Reported.Cluster("aaabb", "n1 n2 n3", preferred: "a"),
        ["two-down"] = () => Reported.Cluster("------", "n1 n2"),
        ["one-down"] = () => Reported.Cluster("-----", "n5"),
        ["absent"] = () => Reported.Rebuilt("-----", "n5"),
        ["returning"] = () => Started(Reported.Rebuilt("------", "n1 n2"), "n1", "n2"),
        ["unlabelled"] = () => Reported.Cluster("---ab"),
    };

    private static IEnumerable<string> Names => s_clusters.Keys;

    [TestCaseSource(nameof(Names))]
    public void Texts_are_as_pinned_and_fit_a_terminal(string name)
    {
        var text = StatusDocument.Text(Reported.HealthOf(s_clusters[name]()), color: false);
        GoldenFile.Check($"status-{name}.txt", text);
        text.Split('\n').ShouldAllBe(line => line.Length <= HumanText.Columns);
    }

    [Test]
    public void Members_show_their_teams_and_absence()
    {
        var cluster = Reported.Cluster("abcabc", "n1", preferred: "b");
        cluster.Pass(SettledCluster.TimeoutMs);
        GoldenFile.Check("members-absent.txt", MembersDocument.Text(Reported.TopologyOf(cluster)));
    }

    [Test]
    public void An_absent_member_is_said_to_be_rebuilt_only_when_no_partition_needs_it()
    {
        var cluster = Reported.Cluster("-----", "n5");
        cluster.Begin(new ChangeRequest.Rebuild([]));
        Reported.HealthOf(cluster).Sentence.ShouldStartWith("n5 is down, and other nodes are taking its replicas;");
        cluster.Begin(new ChangeRequest.Finish());
        var health = Reported.HealthOf(cluster);
        health.Level.ShouldBe(HealthLevel.Degraded);
        health.Sentence.ShouldBe(
            "n5 is down, and other nodes have its replicas; "
            + "each of 128 partitions has a primary and 3 up-to-date replicas");
    }

    [Test]
    public void An_absent_member_that_is_up_is_balancing_and_ready()
    {
        var health = Reported.HealthOf(Started(Reported.Rebuilt("-----", "n5"), "n5"));
        (health.Level, health.Members[4].State).ShouldBe((HealthLevel.Healthy, HealthState.Balancing));
        HttpRoutes.HealthCheck(health, 5).Ok.ShouldBeTrue();
    }

    [Test]
    public void An_absent_member_is_no_reason_to_keep_another_running()
    {
        var health = Reported.HealthOf(Reported.Rebuilt("-----", "n5"));
        StopSafety.Of(health, [1]).IsSafe.ShouldBeTrue();
        var two = StopSafety.Of(health, [1, 2]);
        two.IsSafe.ShouldBeFalse();
        two.Reasons.ShouldBeEmpty();
    }

    /// <summary>Their logs may have fast writes that it has not salvaged yet.</summary>
    [Test]
    public void An_absent_member_may_be_wiped_only_after_it_has_closed_its_old_replicas()
    {
        var cluster = Reported.Rebuilt("-----", "n5");
        StopSafety.WithoutData(Reported.HealthOf(cluster), [5]).IsSafe.ShouldBeFalse();
        cluster.Start("n5");
        StopSafety.WithoutData(Reported.HealthOf(cluster, status => status with { Replicas = 1 }), [5])
            .IsSafe.ShouldBeFalse();
        StopSafety.WithoutData(Reported.HealthOf(cluster), [5]).IsSafe.ShouldBeTrue();
    }

    /// <summary>A primary of an older release sends no notes. A leave would wait for the other dead node.</summary>
    [TestCase("n1", true)]
    [TestCase("n1 n2", false)]
    public void Without_notes_a_leave_is_advised_only_if_it_would_finish(string down, bool isAdvised)
    {
        var health = Reported.HealthOf(Reported.Cluster("------", down), status => status with { RebuildNotes = [] });
        string.Concat(StatusDocument.Remarks(health)).Contains("cluster leave").ShouldBe(isAdvised);
    }

    private static SettledCluster Started(SettledCluster cluster, params string[] names)
    {
        cluster.Start(names);
        cluster.Pass(20_000);
        return cluster;
    }
}
