using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Health;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Cluster;

/// <summary>What `cluster join` says after it has succeeded.</summary>
internal sealed class JoinAdviceTests
{
    [Test]
    public async Task A_join_names_members_without_a_zone_and_a_regrouping_that_would_pay()
    {
        var cluster = Reported.Cluster("-----");
        cluster.Apply(new ChangeRequest.Join(SettledCluster.Node("n6", zone: "a")));
        var plan = Reported.PlanOf(cluster, new ChangeRequest.Rearrange { Regroups = true });
        await using var node = Joined(Reported.TopologyOf(cluster), operation: null)
            .On(FrameType.ChangeTopology, _ => ScriptedReply.Of(FrameType.ChangeTopologyReply, plan.Encode));
        var text = await JoinAsync(node);
        text.ShouldContain("n1, n2, n3, n4 and n5 have no zone");
        text.ShouldContain("'sudo kvctl cluster rebalance --regroup'");
        ChangeRequest.Decode(node.Only(FrameType.ChangeTopology)).IsPlan.ShouldBeTrue();
    }

    /// <summary>The replaced node is still a member only if the new one has another address.</summary>
    [TestCase(3, true)]
    [TestCase(9, false)]
    public async Task A_replacement_at_another_address_says_to_update_the_clients(int replaced, bool isSaid)
    {
        var replace = Samples.Joining with { Kind = OperationKind.Replace, Node = (ushort)replaced };
        await using var node = Joined(Samples.Topology(), replace);
        (await JoinAsync(node)).Contains("cluster.members").ShouldBe(isSaid);
    }

    private static async Task<string> JoinAsync(ScriptedNode node)
    {
        var run = await CtlRun.AtAsync(node, "cluster", "join", "kvd-join:a:1/02", "--detach");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        return run.Out.ReplaceLineEndings(" ");
    }

    private static ScriptedNode Joined(TopologyReply topology, ClusterOperation? operation)
    {
        var reply = new InitReply
        {
            IsMember = true,
            Size = (ushort)topology.Members.Count,
            Nodes = [.. topology.Members.Select(member => new InitMember(member.Node, member.Name, member.Address))],
            Operation = operation,
        };
        var node = new ScriptedNode();
        topology = topology with { Members = [.. topology.Members.Select(it => it with { Address = node.Address })] };
        return node.On(FrameType.Join, _ => ScriptedReply.Of(FrameType.JoinReply, reply.Encode))
            .On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode));
    }
}
