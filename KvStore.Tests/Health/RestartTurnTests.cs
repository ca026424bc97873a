using KvStore.Core.Health;
using KvStore.Core.Node.Cluster.Health;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Health;

/// <summary>All nodes decide from the same reports who restarts next after an upgrade.</summary>
internal sealed class RestartTurnTests
{
    [Test]
    public void The_waiting_member_with_the_smallest_number_is_next()
    {
        Next(Cluster(1, 2, 3)).ShouldBe([1]);
        Next(Cluster(3, 2)).ShouldBe([2]);
        Next(Cluster()).ShouldBeEmpty();
    }

    [Test]
    public void No_node_restarts_while_another_one_is_unhealthy()
    {
        Next(Cluster(2, 3).With(1, status => null)).ShouldBeEmpty("n1 does not come back with the new program");
        Next(Cluster(2, 3).With(1, status => status with { State = NodeState.Starting })).ShouldBeEmpty("n1 has just started");
        Next(Cluster(2, 3).With(1, status => status with { State = NodeState.Draining, Condition = NodeCondition.Leaving })).ShouldBeEmpty("n1 stops");
        Next(Cluster(2, 3).With(1, status => status with { UptimeMs = 59_000 })).ShouldBeEmpty("the new binary of n1 may still crash");
        Next(Cluster(2, 3).With(1, status => status with { UptimeMs = 60_000 })).ShouldBe([2]);
    }

    [Test]
    public void An_operator_does_not_stop_a_node_while_another_one_is_about_to_restart()
    {
        var cluster = Cluster(2);
        var health = new ClusterHealth(cluster.Topology, cluster.All);
        StopSafety.ByHand(health, [1]).IsSafe.ShouldBeFalse();
        StopSafety.ByHand(health, [2]).IsSafe.ShouldBeTrue("that one would stop now in any case");
    }

    [Test]
    public void One_report_of_a_node_that_has_not_come_back_stops_the_upgrade()
    {
        var answers = Cluster(2, 3).With(3, status => status with { AwaitedMembers = ["n9"] });
        Next(answers).ShouldBeEmpty();
        var healthy = new ClusterHealth(answers.Topology, answers.All);
        UpgradeNews.Of(healthy)
            .ShouldMatch(@"^n9 has not come back.*\(waiting: n2 and n3\).*When n2 .*restart it yourself");
        Diagnosis.Of(healthy, default).ShouldContain(finding => finding.What.StartsWith("n9 has not come back"));
    }

    [Test]
    public void The_status_advises_no_restart_that_would_cost_the_quorum()
    {
        var answers = Cluster(2, 3).Each(status => status with { AwaitedMembers = ["n1"] });
        var degraded = new ClusterHealth(answers.Topology, [Samples.Silent(answers.Topology, 1), .. answers.All[1..]]);
        UpgradeNews.Of(degraded).ShouldEndWith("on that of n1 last, and start n1.");
    }

    [Test]
    public void A_node_has_come_back_when_its_new_process_has_run_for_a_minute()
    {
        var tracker = new UpgradeTracker();
        Update(tracker, Cluster(1)).ShouldBeEmpty();
        Update(tracker, Cluster().With(1, _ => null)).ShouldBe(["n1"]);
        Update(tracker, Cluster().With(1, status => status with { BootId = 1, UptimeMs = 59_000 })).ShouldBe(["n1"]);
        Update(tracker, Cluster().With(1, status => status with { BootId = 2, UptimeMs = 60_000 })).ShouldBeEmpty();
        Update(tracker, Cluster().With(1, _ => null)).ShouldBeEmpty("a failure outside an upgrade stops no later one");
    }

    [Test]
    public void A_restart_excuses_no_later_failure_and_that_of_an_old_program_none()
    {
        var tracker = new UpgradeTracker();
        Update(tracker, Cluster(1, 2));
        Update(tracker, Cluster(2).With(1, _ => null));
        var withoutN2 = Cluster().With(1, status => status with { BootId = 1 }).With(2, _ => null);
        Update(tracker, withoutN2).ShouldBe(["n2"]);
        Update(tracker, withoutN2.With(3, status => status with { AwaitsRestart = true })).ShouldBe(["n2"]);
        Update(tracker, withoutN2.With(1, status => status with { BootId = 2 })).ShouldBe(["n2"]);
    }

    [Test]
    public void A_node_that_leaves_during_an_upgrade_is_not_awaited()
    {
        var (tracker, answers) = (new UpgradeTracker(), Cluster(1, 2));
        Update(tracker, answers);
        answers.All[0] = answers.All[0] with { Member = answers.All[0].Member with { State = MemberState.Leaving } };
        Update(tracker, answers);
        Update(tracker, answers.With(1, _ => null)).ShouldBeEmpty();
    }

    private static string[] Update(UpgradeTracker tracker, Answers answers) =>
        tracker.Update(new ClusterHealth(answers.Topology, answers.All));

    private static ushort[] Next(Answers answers)
    {
        var cluster = new ClusterHealth(answers.Topology, answers.All);
        return [.. answers.All.Select(answer => answer.Member.Node).Where(node => RestartTurn.IsOf(node, cluster))];
    }

    private static Answers Cluster(params ushort[] waiting)
    {
        var topology = Samples.Topology();
        return new Answers(topology, [.. Enumerable.Range(1, 3).Select(node => Samples.Answering(topology, (ushort)node))])
            .Each(status => status with { AwaitsRestart = waiting.Contains(status.Node) });
    }

    private sealed record Answers(TopologyReply Topology, MemberAnswer[] All)
    {
        public Answers Each(Func<StatusReply, StatusReply?> change) =>
            new(Topology, [.. All.Select(one => one.Status is null ? one : one with { Status = change(one.Status) })]);

        public Answers With(ushort node, Func<StatusReply, StatusReply?> change) => Each(status => status.Node == node ? change(status) : status);
    }
}
