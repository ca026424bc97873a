using KvStore.Core.Health;
using KvStore.Daemon.Hosting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Hosting;

internal sealed class HttpRoutesTests
{
    [Test]
    public void What_the_status_says_against_a_node_sends_clients_elsewhere()
    {
        HttpRoutes.ReasonAgainst(HealthSamples.Healthy, 3).ShouldBeNull();
        var cluster = HealthSamples.Third(view => view with { Condition = NodeCondition.DiskFull });
        HttpRoutes.ReasonAgainst(cluster, 3).ShouldBe("has a full disk");
        HttpRoutes.ReasonAgainst(cluster, 1).ShouldBeNull();
        HttpRoutes.ReasonAgainst(HealthSamples.CatchingUp, 3).ShouldBe("is 50,000 entries behind in 10 partitions, for 12 s");
        HttpRoutes.ReasonAgainst(HealthSamples.Moving, 4).ShouldBeNull();
    }

    [Test]
    public void Of_two_running_nodes_the_healthy_one_gets_the_clients()
    {
        var topology = Samples.Topology(Liveness.Down);
        var full = Samples.Answering(topology, 2);
        full = full with { Status = full.Status! with { Condition = NodeCondition.DiskFull } };
        var cluster = new ClusterHealth(topology, [Samples.Answering(topology, 1), full, Samples.Silent(topology, 3)]);
        HttpRoutes.ReasonAgainst(cluster, 2).ShouldBe("has a full disk");
        HttpRoutes.ReasonAgainst(cluster, 1).ShouldBeNull();
    }

    [Test]
    public void No_node_is_ready_while_one_is_down_and_the_disk_of_another_hangs()
    {
        var topology = Samples.Topology(Liveness.Down);
        MemberAnswer[] answers = [Samples.Answering(topology, 1), Samples.Answering(topology, 2), Samples.Silent(topology, 3)];
        HttpRoutes.CanMostlyWrite(new ClusterHealth(topology, answers)).ShouldBeTrue();
        var first = answers[0].Status!;
        answers[0] = answers[0] with { Status = first with { Peers = [.. first.Peers.Select(view => view with { StoresNothing = view.Node == 2 })] } };
        HttpRoutes.CanMostlyWrite(new ClusterHealth(topology, answers)).ShouldBeFalse();
    }

    [Test]
    public void Clients_are_not_sent_away_from_all_nodes()
    {
        var topology = Samples.Topology();
        var full = Enumerable.Range(1, 3).Select(node => Samples.Answering(topology, (ushort)node))
            .Select(answer => answer.Member.Node == 1 ? answer : answer with { Status = answer.Status! with { Condition = NodeCondition.DiskFull } });
        var cluster = new ClusterHealth(topology, [.. full]);
        cluster.Members.Count(member => member.IsWell).ShouldBe(1);
        HttpRoutes.ReasonAgainst(cluster, 2).ShouldBeNull();
        HttpRoutes.HealthCheck(cluster, 2).ShouldBe(("no worse than most: has a full disk", true));
        HttpRoutes.HealthCheck(cluster, 1).ShouldBe(("well", true));
    }
}
