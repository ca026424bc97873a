using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Peers;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>When a founder begins its cluster, and with whom.</summary>
internal sealed class BootstrapBarrierTests
{
    private BootstrapBarrier _capacity = null!;

    [SetUp]
    public void Open() => _capacity = new BootstrapBarrier(new BootstrapPlan(9, 16, 3, false, new byte[ClusterFile.SecretBytes]));

    [Test]
    public void The_cluster_begins_when_enough_have_come_and_all_reach_each_other()
    {
        _capacity.Admit(Of(1), 0);
        _capacity.Admit(Of(2, reached: [1]), 10).Arrived.Select(node => node.Name).ShouldBe(["n1", "n2"]);
        _capacity.Admit(Of(3, reached: [1, 2]), 20);
        _capacity.Begin().ShouldBeNull();
        _capacity.Admit(Of(1, reached: [2, 3]), 30);
        _capacity.Begin().ShouldBeNull();
        _capacity.Admit(Of(2, reached: [1, 3]), 40);
        var cluster = _capacity.Begin()!;
        cluster.Topology.ClusterId.ShouldBe((UInt128)9);
        cluster.Topology.Members.Select(member => (member.Id.Value, member.Name, member.Address, member.Incarnation))
            .ShouldBe([(1, "n1", "h1:1", 1), (2, "n2", "h2:1", 2), (3, "n3", "h3:1", 3)]);
    }

    [Test]
    public void Who_does_not_reach_another_is_named()
    {
        foreach (var node in (JoinApplication[])[Of(1, reached: [2, 3]), Of(2, reached: [1]) with { BlockedReason = "n2 cannot reach n3" }])
            _capacity.Admit(node, 0);
        _capacity.Admit(Of(3, reached: [1, 2]), 0).BlockedReason.ShouldBe("n2 cannot reach n3");
        _capacity.Begin().ShouldBeNull();
    }

    [Test]
    public void Who_stops_asking_makes_room_for_others()
    {
        _capacity.Admit(Of(2), 0);
        _capacity.Admit(Of(3), BootstrapBarrier.TimeoutMs).Arrived.Count.ShouldBe(2);
        _capacity.Admit(Of(3), BootstrapBarrier.TimeoutMs + 1).Arrived.Select(node => node.Name).ShouldBe(["n3"]);
    }

    /// <summary>Its disk was emptied, and it was told to join again.</summary>
    [Test]
    public void A_newer_life_at_the_same_address_takes_the_place_of_the_older_one()
    {
        _capacity.Admit(Of(2), 0);
        _capacity.Admit(Of(5) with { Address = "h2:1" }, 1).Arrived.Select(node => node.Incarnation).ShouldBe([5UL]);
    }

    [Test]
    public void Hosts_with_the_same_name_get_numbers()
    {
        foreach (var id in (ulong[])[1, 2, 3]) _capacity.Admit(Of(id, reached: [1, 2, 3]) with { Name = "debian" }, 0);
        _capacity.Begin()!.Topology.Members.Select(member => member.Name).ShouldBe(["debian", "debian-2", "debian-3"]);
    }

    [Test]
    public void A_number_that_another_host_has_in_its_name_is_not_enough()
    {
        foreach (var (id, name) in ((ulong, string)[])[(1, "web-3"), (2, "web"), (3, "web")])
            _capacity.Admit(Of(id, reached: [1, 2, 3]) with { Name = name }, 0);
        _capacity.Begin()!.Topology.Members.Select(member => member.Name).ShouldBe(["web-3", "web", "web-3-3"]);
    }

    private static JoinApplication Of(ulong id, params ulong[] reached) =>
        new() { Proof = default, Incarnation = id, Name = $"n{id}", Address = $"h{id}:1", Reached = reached };
}
