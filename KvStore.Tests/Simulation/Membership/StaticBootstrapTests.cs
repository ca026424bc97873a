using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>Bootstrap, join and replacement from the section [cluster], through the daemon's own code.</summary>
internal sealed class StaticBootstrapTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_cancelled_join_is_repeated_only_by_a_command([Values] bool restarts)
    {
        using var cluster = Configured(3);
        foreach (var host in cluster.Hosts) cluster.Start(host);
        AwaitAll(cluster, withinSeconds: 5);
        var added = cluster.Led(2 * Second).AddHost("sim4", cluster.Hosts[0].Cluster!);
        cluster.Start(added);

        CancelledJoinTests.ShouldStayCancelled(cluster, added, restarts);

        cluster.BodyOf(added.Join(CancelledJoinTests.Invite(cluster, replaced: "")));
        AwaitAll(cluster, withinSeconds: 20);
    }

    [Test]
    public void Hosts_that_start_minutes_apart_form_one_secured_cluster([Values("123", "132", "213", "231", "312", "321")] string order)
    {
        using var cluster = Configured(3);
        foreach (var host in order.Select(digit => cluster.Hosts[digit - '1']))
        {
            cluster.World.RunFor(120 * Second);
            cluster.Running.ShouldBeEmpty();
            cluster.Start(host);
        }

        AwaitAll(cluster, withinSeconds: 2);
        (cluster.Topology.IsSecured, cluster.Topology.PartitionCount).ShouldBe((true, 16));
        cluster.Topology.Members.Select(member => member.Address).ShouldBe(["sim1:7400", "sim2:7400", "sim3:7400"]);
    }

    [Test]
    public void The_preferred_zone_leads_from_the_start_and_an_unknown_one_is_named([Values("near", "moon")] string preferred)
    {
        using var cluster = Configured(3);
        foreach (var host in cluster.Hosts)
        {
            host.Zone = host.Name == "sim1" ? "far" : "near";
            host.Cluster = host.Cluster! with { PreferredZones = [preferred] };
            cluster.Start(host);
        }

        if (preferred == "moon")
        {
            AwaitWarning(cluster, cluster.Hosts[0], "no member is in the preferred zone 'moon'");
            cluster.Running.ShouldBeEmpty();
            return;
        }

        AwaitAll(cluster, withinSeconds: 5);
        cluster.Led(3 * Second).Running.Select(node => node.PrimaryCount > 0).ShouldBe([false, true, true]);
    }

    [Test]
    public void A_waiting_node_names_the_member_that_it_cannot_reach()
    {
        using var cluster = Configured(3);
        foreach (var host in cluster.Hosts.Take(2)) cluster.Start(host);
        AwaitWarning(cluster, cluster.Hosts[0], "it cannot reach sim3:7400");
        Should.Throw<KvException>(() => cluster.BodyOf(cluster.Hosts[1].Init(3, 16))).Message.ShouldContain("it cannot reach sim3:7400");
    }

    [Test]
    public void Every_node_names_a_difference_between_the_lists()
    {
        using var cluster = Configured(3);
        cluster.AddHost("sim4", BootstrapRun.Configuration(["sim1", "sim2", "sim3", "sim4"]));
        cluster.Hosts[2].Cluster = cluster.Hosts[3].Cluster;
        foreach (var host in cluster.Hosts) cluster.Start(host);
        foreach (var host in cluster.Hosts) AwaitWarning(cluster, host, "cluster.members differs");
        cluster.Told.ShouldContain("sim3 has sim1:7400, sim2:7400, sim3:7400, sim4:7400, and sim1 has sim1:7400, sim2:7400, sim3:7400");
        cluster.Running.ShouldBeEmpty();
    }

    [Test]
    public void A_node_with_another_secret_blocks_the_bootstrap([Values(0, 2)] int other)
    {
        using var cluster = Configured(3);
        cluster.Hosts[other].Cluster = cluster.Hosts[other].Cluster! with { SecretPath = "other" };
        foreach (var host in cluster.Hosts) cluster.Start(host);
        cluster.World.RunFor(20 * Second);
        cluster.Running.ShouldBeEmpty();
    }

    [Test]
    public void A_wiped_host_replaces_its_member([Values(0, 2)] int wiped)
    {
        using var cluster = Formed(3);
        Wipe(cluster, cluster.Hosts[wiped]);
        AwaitAll(cluster, withinSeconds: 10);
        cluster.World.RunUntil(cluster.IsSettled, 30 * Second).ShouldBeTrue(cluster.Told);
        cluster.Topology.Members.Select(member => member.Name).ShouldBe(["sim1", "sim2", "sim3"], ignoreOrder: true);
        cluster.Await(cluster.Get(4, "key")).Value.ShouldBe("value");
    }

    [Test]
    public void A_host_outside_the_list_waits_for_the_cluster_and_then_joins()
    {
        using var cluster = Configured(3);
        var fourth = cluster.AddHost("sim4", cluster.Hosts[0].Cluster!);
        foreach (var host in cluster.Hosts.Where(host => host != cluster.Hosts[2])) cluster.Start(host);
        cluster.World.RunFor(20 * Second);
        cluster.Running.ShouldBeEmpty();
        cluster.Start(cluster.Hosts[2]);
        AwaitAll(cluster, withinSeconds: 10);
        fourth.Id.ShouldBe(4);
    }

    [Test]
    public void A_second_host_with_the_name_of_a_member_never_replaces_it()
    {
        using var cluster = Formed(3);
        var twin = cluster.AddHost("sim3", "twin:7400", cluster.Hosts[0].Cluster!);
        cluster.Crash(cluster.Hosts[2]);
        cluster.Start(twin);
        AwaitWarning(cluster, twin, "a member is called sim3 already");
        cluster.Topology.Version.ShouldBe(1ul);
    }

    [Test]
    public void A_removed_host_needs_an_invitation_even_when_it_is_empty()
    {
        using var cluster = Formed(4);
        var removed = cluster.Hosts[3];
        cluster.BodyOf(cluster.SendChange(cluster.Hosts[0].Id, new ChangeRequest.Leave(removed.Name)));
        cluster.World.RunUntil(() => removed.Process is null, 60 * Second).ShouldBeTrue(cluster.Told);
        Wipe(cluster, removed);
        AwaitWarning(cluster, removed, "an operator has removed sim4");
        cluster.BodyOf(removed.Join(InitReply.Decode(cluster.BodyOf(cluster.Hosts[0].Invite(""))).Invitation));
        AwaitAll(cluster, withinSeconds: 10);
    }

    [Test]
    public void Empty_nodes_never_outvote_those_with_data([Values(3, 5)] int hosts, [Values] bool isCutOff)
    {
        using var cluster = Formed(hosts);
        var (id, keeper) = (cluster.Topology.ClusterId, cluster.Hosts[^1]);
        cluster.AreSeparated = (a, b) => isCutOff && a == keeper != (b == keeper);
        foreach (var host in cluster.Hosts.SkipLast(1)) Wipe(cluster, host);
        cluster.World.RunFor(30 * Second);
        cluster.Running.ShouldHaveSingleItem(cluster.Told).Topology.ClusterId.ShouldBe(id);
    }

    [Test]
    public void After_a_forced_recovery_the_wiped_hosts_take_the_lost_places()
    {
        using var cluster = Formed(3);
        var lost = cluster.Hosts.Take(2).ToList();
        int[] ids = [.. lost.Select(host => host.Id)];
        foreach (var host in lost) Wipe(cluster, host);
        cluster.World.RunFor(5 * Second);
        cluster.ForceRecovery(ids);
        AwaitAll(cluster, withinSeconds: 30);
        cluster.World.RunUntil(cluster.IsSettled, 30 * Second).ShouldBeTrue(cluster.Told);
        cluster.Await(cluster.Get(lost[0].Id, "key")).Value.ShouldBe("value");
    }

    /// <summary>The cut comes at each I/O call from the first discovery up to the opening of the store. No restart may cost a replacement.</summary>
    [Test]
    public void A_power_cut_keeps_the_incarnation_that_the_cluster_knows([Values(0, 2)] int victim)
    {
        for (var step = 1; step <= 40; step += 3)
        {
            using var cluster = Configured(3, (ulong)step);
            foreach (var host in cluster.Hosts) cluster.Start(host);
            cluster.Hosts[victim].Disk.PowerCutAtStep = cluster.Hosts[victim].Disk.Steps + step;
            cluster.PowerCut = host =>
            {
                cluster.Crash(host);
                cluster.World.After(Second / 2, () => cluster.Start(host));
            };
            AwaitAll(cluster, withinSeconds: 10);
            cluster.Topology.Version.ShouldBe(1ul, $"step {step}");
        }
    }

    [Test]
    public void A_rolling_replacement_that_waits_for_readiness_keeps_the_quorum([Range(1, 3)] int seed)
    {
        using var cluster = Configured(3, (ulong)seed);
        cluster.Options = cluster.Options with { MoveRate = 64 << 10 };
        foreach (var host in cluster.Hosts) cluster.Start(host);
        AwaitAll(cluster, withinSeconds: 5);
        var value = new string('v', 4_000);
        for (var i = 0; i < 100; i++) cluster.BodyOf(cluster.Put(1, $"k{i}", value));
        foreach (var host in cluster.Hosts)
        {
            Wipe(cluster, host);
            cluster.World.RunUntil(() => host.Node is { HasCaughtUp: true, Coordinator.Health.HasItsReplicas: true }, 120 * Second)
                .ShouldBeTrue(cluster.Told);
        }

        for (var i = 0; i < 100; i++) cluster.Await(cluster.Get(cluster.Hosts[0].Id, $"k{i}")).Value.ShouldBe(value);
    }

    private static SimCluster Configured(int hosts, ulong seed = 1)
    {
        var cluster = new SimCluster(seed, SimCluster.SmallOptions);
        var names = Enumerable.Range(1, hosts).Select(number => $"sim{number}").ToList();
        foreach (var name in names) cluster.AddHost(name, BootstrapRun.Configuration(names));
        return cluster;
    }

    private static SimCluster Formed(int hosts)
    {
        var cluster = Configured(hosts);
        foreach (var host in cluster.Hosts) cluster.Start(host);
        AwaitAll(cluster, withinSeconds: 5);
        cluster.Await(cluster.Put(1, "key", "value")).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
        return cluster.Led(Second);
    }

    private static void Wipe(SimCluster cluster, SimHost host)
    {
        cluster.Crash(host);
        host.Disk = new SimDisk(1);
        cluster.Start(host);
    }

    private static void AwaitAll(SimCluster cluster, int withinSeconds)
    {
        cluster.World.RunUntil(() => cluster.Running.Count() == cluster.Hosts.Count, withinSeconds * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.Select(node => node.Topology.ClusterId).Distinct().ShouldHaveSingleItem();
    }

    private static void AwaitWarning(SimCluster cluster, SimHost host, string part)
    {
        cluster.World.RunFor(10 * Second);
        var prefix = $" {(host.Id == 0 ? host.Name : $"n{host.Id}")} WARN still waits";
        cluster.Timeline.LastOrDefault(line => line.Contains(prefix, StringComparison.Ordinal)).ShouldNotBeNull(cluster.Told).ShouldContain(part);
    }
}
