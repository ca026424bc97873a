using KvStore.Daemon.Peers;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Hosts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>An operator cancels a join whose node has not got its cluster file, and so repeats its application.</summary>
internal sealed class CancelledJoinTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void Only_a_new_command_brings_the_node_in(
        [Values("", "sim3")] string replaced, [Values] bool restarts, [Values] bool triesOldInvitation)
    {
        using var cluster = new SimCluster(1, SimCluster.SmallOptions);
        cluster.Bootstrap(3, 16);
        cluster.Led(2 * Second);
        var (host, invitation) = (cluster.AddHost("new"), Invite(cluster, replaced));
        cluster.BodyOf(host.Join(invitation));

        ShouldStayCancelled(cluster, host, restarts);

        foreach (var refusal in triesOldInvitation ? (string[])["was cancelled", "has admitted all"] : [])
            cluster.Await(host.Join(invitation)).Error.ShouldNotBeNull().Message.ShouldContain(refusal);
        cluster.BodyOf(host.Join(Invite(cluster, replaced)));
        cluster.World.RunUntil(() => cluster.IsUp(5) && cluster.IsSettled(), 60 * Second).ShouldBeTrue(cluster.Told);
    }

    [Test]
    public void A_node_that_is_refused_after_it_has_become_a_member_gets_in_with_a_new_invitation()
    {
        using var cluster = new SimCluster(1, SimCluster.SmallOptions);
        cluster.Bootstrap(3, 16);
        cluster.Led(2 * Second);
        var host = cluster.AddHost("new");
        var invitation = EndingSoon(cluster);
        cluster.BodyOf(host.Join(invitation));
        cluster.World.RunUntil(() => cluster.Topology.Members.Length == 4, 20 * Second).ShouldBeTrue(cluster.Told);
        cluster.AreSeparated = (a, b) => a != b && (a == host || b == host);
        cluster.World.RunUntil(() => cluster.IsUp(4), 70 * Second).ShouldBeFalse(cluster.Told);
        cluster.AreSeparated = (_, _) => false;
        cluster.World.RunUntil(() => cluster.IsUp(4), 20 * Second).ShouldBeFalse(cluster.Told);
        cluster.Await(host.Join(invitation)).Error.ShouldNotBeNull().Message.ShouldContain("the invitation ended");

        cluster.BodyOf(host.Join(Invite(cluster, replaced: "")));

        cluster.World.RunUntil(() => cluster.IsUp(4) && cluster.IsSettled(), 60 * Second).ShouldBeTrue(cluster.Told);
    }

    public static string Invite(SimCluster cluster, string replaced) =>
        InitReply.Decode(cluster.BodyOf(cluster.HostOf(1).Invite(replaced))).Invitation;

    /// <summary>Cuts the applying host off as soon as it is the fourth member, and cancels its join meanwhile.</summary>
    public static void ShouldStayCancelled(SimCluster cluster, SimHost host, bool restarts)
    {
        cluster.World.RunUntil(() => cluster.Topology.Members.Length == 4, 20 * Second).ShouldBeTrue(cluster.Told);
        cluster.AreSeparated = (a, b) => a != b && (a == host || b == host);
        cluster.BodyOf(cluster.SendChange(1, new ChangeRequest.Cancel(cluster.Topology.Operations[^1].Id)));
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Topology.Members.Length == 3), 20 * Second)
            .ShouldBeTrue(cluster.Told);
        if (restarts)
        {
            foreach (var each in cluster.Hosts) cluster.Crash(each);
            foreach (var each in cluster.Hosts) cluster.Start(each);
        }

        cluster.AreSeparated = (_, _) => false;
        cluster.World.RunUntil(() => cluster.Topology.Members.Length > 3, 60 * Second).ShouldBeFalse(cluster.Told);
        cluster.Timeline.ShouldContain(line => line.Contains($"the join of {host.Name} was cancelled"), cluster.Told);
    }

    /// <summary>Returns an invitation that ends in 5 to 65 seconds.</summary>
    private static string EndingSoon(SimCluster cluster)
    {
        var member = cluster.HostOf(1);
        Invitation.TryParse(Invite(cluster, replaced: ""), out var invitation).ShouldBeTrue();
        var issued = DateTimeOffset.FromUnixTimeMilliseconds(member.Clock.WallMs + 65_000) - Invitation.Lifetime;
        var secret = member.Process!.Lifecycle.Cluster!.Secret;
        return $"{invitation with { Proof = Invitation.SingleProofOf(secret.Span, issued, default, serial: 1) }}";
    }
}
