using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>n2 runs on a cloned directory whose log ends at LSN 100.</summary>
internal sealed class CloneVerdictTests
{
    private static readonly Topology s_topology = Topology.Form(
        7, 16, [.. Enumerable.Range(1, 3)
            .Select(i => new ClusterMember { Id = new NodeId((ushort)i), Name = $"n{i}", Address = $"h{i}:1", Incarnation = (ulong)i })]);

    [Test]
    public void It_is_admitted_when_the_others_work_without_it() => Of(Running(1), Running(3)).ShouldBe(new CloneVerdict.Admitted());

    [Test]
    public void It_waits_for_every_member()
    {
        Of().ShouldBe(new CloneVerdict.Waiting("there is no answer from n1 and n3"));
        Of(Running(1), Running(3) with { ClusterId = 8 }).ShouldBe(new CloneVerdict.Waiting("there is no answer from n3"));
        Of(Running(1), Running(3) with { State = NodeState.Forked, Peers = [] }).ShouldBe(new CloneVerdict.Waiting("no store is open on n3"));
    }

    [Test]
    public void One_member_that_knows_more_is_enough_to_refuse_it() =>
        Of(Running(3, view => view with { DurableLsn = 101 })).ShouldBe(new CloneVerdict.Outdated("n3", new Lsn(101)));

    [Test]
    public void It_waits_until_the_others_have_primaries_and_agree()
    {
        Of(Running(1) with { Leaders = [1] }, Running(3)).ShouldBeOfType<CloneVerdict.Waiting>();
        Of(Running(1), Running(3, view => view with { IsHeard = false })).ShouldBeOfType<CloneVerdict.Waiting>();
        Of(Running(1, view => view with { Behind = 1 }), Running(3)).ShouldBeOfType<CloneVerdict.Waiting>();
    }

    [Test]
    public void Clones_come_in_one_by_one()
    {
        Of(Cloned(1), Cloned(3)).ShouldBe(new CloneVerdict.Waiting("the clones on n1 go first"));
        Of(Cloned(1) with { State = NodeState.Up }, Cloned(3)).ShouldBe(new CloneVerdict.Admitted(), "n1 alone cannot elect anybody");
    }

    [Test]
    public void A_newer_cluster_without_it_has_removed_it() =>
        Of(Running(1) with { TopologyVersion = 9, Peers = [new PeerView { Node = 3 }] }).ShouldBe(new CloneVerdict.Removed());

    private static CloneVerdict Of(params StatusReply[] reports) => CloneVerdict.Of(s_topology, new NodeId(2), new Lsn(100), reports);

    private static StatusReply Cloned(ushort node) => Running(node, view => view with { IsHeard = false }) with { State = NodeState.Cloned, Leaders = [] };

    private static StatusReply Running(ushort node, Func<PeerView, PeerView>? change = null) => new()
    {
        Node = node,
        State = NodeState.Up,
        ClusterId = s_topology.ClusterId,
        TopologyVersion = s_topology.Version,
        Leaders = [.. Enumerable.Repeat((ushort)1, 16)],
        Peers =
        [
            .. s_topology.Members.Where(member => member.Id.Value != node)
                .Select(member => new PeerView { Node = member.Id.Value, IsHeard = member.Id.Value != 2, DurableLsn = 100 }).Select(change ?? (view => view)),
        ],
    };
}
