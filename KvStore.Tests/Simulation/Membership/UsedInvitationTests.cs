using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Hosts;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.Membership.CancelledJoinTests;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>An invitation admits as many nodes as it was made for.</summary>
internal sealed class UsedInvitationTests
{
    private const long Second = 1_000_000_000;
    private const string Spent = "has admitted all the nodes that it was made for";

    [Test]
    public void That_of_a_bootstrap_admits_no_further_node()
    {
        using var cluster = new SimCluster(1, SimCluster.SmallOptions);
        SimHost[] hosts = [.. "abcd".Select(name => cluster.AddHost($"{name}"))];
        var invitation = InitReply.Decode(cluster.BodyOf(hosts[0].Init(3, 16))).Invitation;
        foreach (var host in hosts[1..3]) cluster.BodyOf(host.Join(invitation));
        ShouldReach(cluster, 3);

        cluster.Await(hosts[3].Join(invitation));
        cluster.World.RunUntil(() => cluster.Topology.Members.Length > 3, 20 * Second).ShouldBeFalse(cluster.Told);
        cluster.Await(hosts[3].Join(invitation)).Error.ShouldNotBeNull().Message.ShouldContain(Spent);
        cluster.BodyOf(hosts[2].Join(invitation));
    }

    [Test]
    public void Of_two_nodes_that_show_one_at_once_only_one_joins([Values("", "sim3")] string replaced)
    {
        using var cluster = Running();
        var invitation = Invite(cluster, replaced);
        SimHost[] hosts = [cluster.AddHost("one"), cluster.AddHost("two")];
        foreach (var reply in hosts.Select(host => host.Join(invitation)).ToList()) cluster.Await(reply);
        ShouldReach(cluster, 4);

        cluster.World.RunUntil(() => cluster.Topology.NextNodeId.Value > 5, 20 * Second).ShouldBeFalse(cluster.Told);
        var late = hosts.Single(host => host.Process!.Lifecycle.Cluster is null);
        cluster.Await(late.Join(invitation)).Error.ShouldNotBeNull().Message.ShouldContain(Spent);
    }

    [Test]
    public void Two_of_one_minute_admit_two_nodes()
    {
        using var cluster = Running();
        string[] invitations = [Invite(cluster, ""), Invite(cluster, "")];
        foreach (var (name, invitation) in "ab".Zip(invitations))
            cluster.BodyOf(cluster.AddHost($"{name}").Join(invitation));
        ShouldReach(cluster, 5);
    }

    [Test]
    public void A_node_that_has_spent_it_gets_in_after_a_crash_and_a_repeated_command()
    {
        using var cluster = Running();
        var (host, invitation) = (cluster.AddHost("new"), Invite(cluster, ""));
        cluster.BodyOf(host.Join(invitation));
        cluster.World.RunUntil(() => cluster.Topology.Members.Length == 4, 20 * Second).ShouldBeTrue(cluster.Told);
        host.Process!.Lifecycle.Cluster.ShouldBeNull();
        cluster.Crash(host);
        cluster.Start(host);
        cluster.BodyOf(host.Join(invitation));
        ShouldReach(cluster, 4);
    }

    private static SimCluster Running()
    {
        var cluster = new SimCluster(1, SimCluster.SmallOptions);
        cluster.Bootstrap(3, 16);
        cluster.Led(2 * Second);
        return cluster;
    }

    private static void ShouldReach(SimCluster cluster, ushort node) =>
        cluster.World.RunUntil(() => cluster.IsUp(node) && cluster.IsSettled(), 90 * Second).ShouldBeTrue(cluster.Told);
}
