using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Ring;

/// <summary>When a rebuild begins, and how a removal is cancelled. <see cref="AbsenceTests"/> has the rest.</summary>
internal sealed class DeadNodePolicyTests
{
    private const ulong Timeout = 1_000;
    private const ulong Now = 1_000_000;
    private static readonly NodeId s_n2 = new(2);
    private static readonly ClusterView s_n2IsAway = new() { NowMs = Now, Down = [s_n2] };

    [Test]
    public void Other_nodes_take_the_replicas_of_a_member_that_stays_down()
    {
        var four = Form(4);
        Next(four, Timeout - 1).ShouldBeNull();
        Next(four, Timeout).ShouldBeOfType<ChangeRequest.Rebuild>().Nodes.ShouldBe(["n2"]);
        DeadNodePolicy.Next(four, s_n2IsAway, Away(Timeout), timeoutMs: 0).ShouldBeNull("it is switched off");
        Next(Form(3), Timeout).ShouldBeNull("no node is left to take them");
        Next(Change.Apply(four, new ChangeRequest.Pause(), s_n2IsAway).Topology, Timeout).ShouldBeNull("an operator wants no moves now");
        DeadNodePolicy.Next(four, s_n2IsAway, new Dictionary<NodeId, ulong> { [s_n2] = Timeout, [new NodeId(3)] = 0 }, Timeout)
            .ShouldBeNull("it looks like the network");
    }

    [Test]
    public void A_member_that_returns_keeps_its_replicas()
    {
        var four = Form(4);
        var retired = Change.Apply(four, new ChangeRequest.Retire("n2"), s_n2IsAway);
        retired.Operation!.Title.ShouldBe("n2 is down, so others take its data");
        Next(retired.Topology, Timeout).ShouldBeNull("it is in progress");

        // Nothing has been copied yet.
        var isBack = new ClusterView
        {
            NowMs = Now,
            Unsettled = four.Partitions.ToDictionary(i => i, i => four.Wanted.NodesOf(i).ToArray()),
        };
        var cancel = DeadNodePolicy.Next(retired.Topology, isBack, Away(), Timeout);
        cancel.ShouldBe(new ChangeRequest.Cancel(retired.Operation.Id));
        var again = Change.Apply(retired.Topology, cancel!, isBack).Topology;
        again.Find(s_n2)!.TakesReplicas.ShouldBeTrue();
        again.Wanted.MovesFrom(four.Wanted).ShouldBe(0);
    }

    [Test]
    public void An_operator_who_cancels_has_time()
    {
        var retired = Change.Apply(Form(4), new ChangeRequest.Retire("n2"), s_n2IsAway);
        var cancelled = Change.Apply(retired.Topology, new ChangeRequest.Cancel(retired.Operation!.Id), s_n2IsAway).Topology;
        Next(cancelled, Timeout * 5).ShouldBeNull();
        DeadNodePolicy.Next(cancelled, s_n2IsAway with { NowMs = Now + Timeout }, Away(Timeout * 6), Timeout)
            .ShouldBeOfType<ChangeRequest.Rebuild>().Nodes.ShouldBe(["n2"]);
    }

    private static ChangeRequest? Next(Topology topology, ulong awayMs) => DeadNodePolicy.Next(topology, s_n2IsAway, Away(awayMs), Timeout);

    private static Dictionary<NodeId, ulong> Away(params ulong[] n2) => n2.ToDictionary(_ => s_n2);

    private static Topology Form(int members) => Topology.Form(1, 16, [.. Enumerable.Range(1, members).Select(i =>
        new ClusterMember { Id = new NodeId((ushort)i), Name = $"n{i}", Address = $"n{i}:7400", Incarnation = (ulong)i })]);
}
