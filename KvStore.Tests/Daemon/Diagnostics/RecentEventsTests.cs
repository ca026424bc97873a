using KvStore.Core.Health;
using KvStore.Daemon.Diagnostics;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

internal sealed class RecentEventsTests
{
    [Test]
    public void A_state_that_lasts_is_one_event() => TextsOf(HealthSamples.Degraded, HealthSamples.Degraded).ShouldBe(["n3 is down"]);

    [Test]
    public void A_failover_is_a_dead_node_and_an_election()
    {
        var orphans = HealthSamples.Healthy.Members[2].Status!.PrimaryCount;
        TextsOf(HealthSamples.Healthy, HealthSamples.Degraded, HealthSamples.Healthy)
            .ShouldBe(["n3 is down", $"n1 became the primary of {orphans} partitions", "n3 is up", $"n3 became the primary of {orphans} partitions"]);
    }

    [Test]
    public void A_restart_between_two_samples_is_noticed() =>
        TextsOf(With(status => status with { BootId = 7 }), With(status => status with { BootId = status.Node == 2 ? 8u : 7u })).ShouldBe(["n2 has restarted"]);

    [Test]
    public void Corruption_and_its_end_are_repairs()
    {
        var corrupt = With(status => status with { Peers = [.. status.Peers.Select(peer => peer.Node == 3 ? peer with { Damaged = 2 } : peer)] });
        var events = Noted(HealthSamples.Healthy, corrupt, HealthSamples.Healthy);
        events.Select(entry => entry.Kind).ShouldBe([ClusterEventKind.Repair, ClusterEventKind.Repair]);
        events[0].Text.ShouldBe("n3 has no corrupt replicas left");
    }

    [Test]
    public void The_topology_has_the_operations_from_before_the_start()
    {
        var join = new ClusterOperation { Id = 2, Kind = OperationKind.Join, Name = "n3", StartedMs = 5, EndedMs = 9, Result = OperationResult.Done };
        var topology = Samples.Topology() with { Operations = [join] };
        Noted(new ClusterHealth(topology, [.. topology.Members.Select(member => Samples.Answering(topology, member.Node))]))
            .ShouldBe([new(9, ClusterEventKind.Operation, "n3 joins: finished"), new(5, ClusterEventKind.Operation, "n3 joins: started")]);
    }

    [Test]
    public void Copies_within_seconds_are_one_event()
    {
        var events = new RecentEvents();
        foreach (var (installed, nowMs) in ((long, long)[])[(2, 1_000), (2, 2_000), (5, 3_000), (6, 60_000)]) events.NoteCopies("n1", installed, nowMs);
        events.Read().Select(entry => (entry.AtMs, entry.Text))
            .ShouldBe([(60_000, "n1 copied 1 replica from a peer"), (1_000, "n1 copied 5 replicas from a peer")]);
    }

    [Test]
    public void Only_the_newest_are_kept()
    {
        var events = Noted([.. Enumerable.Range(0, 200).Select(i => i % 2 == 0 ? HealthSamples.Healthy : HealthSamples.Degraded)]);
        events.Count.ShouldBe(RecentEvents.Capacity);
        events[0].AtMs.ShouldBe(199_000);
    }

    private static ClusterHealth With(Func<StatusReply, StatusReply> change) => new(
        HealthSamples.Healthy.Topology, [.. HealthSamples.Healthy.Members.Select(member => new MemberAnswer(member.Member, change(member.Status!)))]);

    /// <summary>The views are a second apart.</summary>
    private static IReadOnlyList<ClusterEvent> Noted(params ClusterHealth[] views)
    {
        var events = new RecentEvents();
        foreach (var (second, view) in views.Index()) events.Note(view, second * 1000);
        return events.Read();
    }

    /// <summary>Returns the texts, oldest first.</summary>
    private static string[] TextsOf(params ClusterHealth[] views) => [.. Noted(views).Reverse().Select(entry => entry.Text)];
}
