using KvStore.Protocol.Health;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Health;

/// <summary>All nodes decide from the same reports who restarts next after an upgrade.</summary>
public sealed class RestartTurnTests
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
            this with { All = [.. All.Select(answer => answer with { Status = change(answer.Status!) })] };

        public Answers With(ushort node, Func<StatusReply, StatusReply?> change) => Each(status => status.Node == node ? change(status) : status);
    }
}
