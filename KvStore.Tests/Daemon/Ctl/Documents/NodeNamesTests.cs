using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Documents;

internal sealed class NodeNamesTests
{
    [Test]
    public void A_replaced_member_keeps_its_name_and_a_forgotten_one_takes_no_other()
    {
        var replaced = Samples.Joining with { Kind = OperationKind.Replace, Result = OperationResult.Done, Node = 7, Name = "n8" };
        var names = new NodeNames(Samples.Topology() with { Operations = [replaced] });
        (names[3], names[7], names[8]).ShouldBe(("n3", "n8", "node 8"));
    }

    [Test]
    public async Task A_command_that_has_no_other_use_for_names_asks_for_them_when_nodes_are_missing()
    {
        var topology = Samples.Topology();
        topology = topology with { Members = [.. topology.Members.Select(member => member with { Name = $"host{member.Node}" })] };
        await using var node = new ScriptedNode()
            .Refuse(FrameType.Explain, new ErrorReply { Code = KvError.NoQuorum, Message = "1 of 3", Missing = [new MissingNode(2, "down")] })
            .On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, topology.Encode));
        (await CtlRun.AtAsync(node, "explain", "k")).Error.ShouldContain("missing: host2 (down)");
    }
}
