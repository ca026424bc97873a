using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>`kvctl gc why` asks all primaries, and names the nodes that they wait for.</summary>
internal sealed class GcWhyCommandTests
{
    private const ulong Day = 24 * 3_600_000;

    [Test]
    public async Task It_names_the_node_and_the_time()
    {
        await using var node = Leading(
            16, new HeldFloor(3, FloorObstacle.Away, 3, 2 * Day, 5 * Day), new HeldFloor(7, FloorObstacle.Away, 3, 2 * Day, 5 * Day),
            new HeldFloor(7, FloorObstacle.Unmerged, 2, 0, 0));
        var run = await CtlRun.AtAsync(node, "gc", "why", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        var blockers = run.Documents.ShouldHaveSingleItem().GetProperty("obstacles").EnumerateArray().ToList();
        blockers.Select(o => (o.GetProperty("node").GetString(), o.GetProperty("obstacle").GetString(), o.GetProperty("held").GetArrayLength()))
            .ShouldBe([("n3", "away", 2), ("n2", "unmerged", 1)]);
        var (since, until) = (blockers[0].GetProperty("away_since").GetDateTimeOffset(), blockers[0].GetProperty("counts_until").GetDateTimeOffset());
        (until - since).ShouldBe(TimeSpan.FromDays(7));
        (DateTimeOffset.UtcNow - since).TotalDays.ShouldBeInRange(2, 2.1);
    }

    /// <summary>It is no member any more, so the others know it by number only.</summary>
    [Test]
    public async Task It_names_a_removed_node_and_what_to_type_if_it_never_returns()
    {
        await using var node = Leading(16, new HeldFloor(3, FloorObstacle.Removed, 5, 2 * Day, 5 * Day));
        node.On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, WithFormer(node, new FormerMember(5, "host5", 1)).Encode));
        var run = await CtlRun.AtAsync(node, "gc", "why");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ReplaceLineEndings(" ").ShouldSatisfyAllConditions(
            said => said.ShouldStartWith("host5 (node 5) was removed from the cluster. It has been unreachable since "),
            said => said.ShouldContain("at most until "),
            said => said.ShouldEndWith("If that data was deleted, or is permanently lost, run 'sudo kvctl gc forget 5'. "));
    }

    /// <summary>host5 had rejoined, and another node is called 5.</summary>
    [Test]
    public async Task Forget_stops_keeping_tombstones_for_a_removed_node()
    {
        await using var node = ScriptedNode.Whole();
        node.On(
            FrameType.Topology,
            _ =>
                ScriptedReply.Of(
                    FrameType.TopologyReply,
                    WithFormer(node, new FormerMember(5, "host5", 1), new FormerMember(7, "host5", Day), new FormerMember(9, "5", 1)).Encode));
        node.On(FrameType.ChangeTopology, _ => ScriptedReply.Of(FrameType.ChangeTopologyReply, new ChangeReply { Version = 13 }.Encode));
        (await CtlRun.AtAsync(node, "gc", "forget", "7")).ShouldSatisfyAllConditions(
            run => run.Code.ShouldBe(ExitCode.Done), run => run.Out.ShouldBe("Tombstones are no longer kept for host5 (node 7).\n"));
        (await CtlRun.AtAsync(node, "gc", "forget", "5")).Code.ShouldBe(ExitCode.Done);
        node.Received.Where(request => request.Type == FrameType.ChangeTopology).Select(request => ChangeRequest.Decode(request.Body))
            .ShouldBe([new ChangeRequest.Forget(7), new ChangeRequest.Forget(5)]);
    }

    /// <summary>A name does not say which node is meant: host5 has rejoined, and the successor of node 8 is called n2 as well.</summary>
    [TestCase("host5", "no removed node has the ID host5")]
    [TestCase("9", "no removed node has the ID 9")]
    [TestCase("n2", "n2 (node 2) is a member")]
    [TestCase("2", "n2 (node 2) is a member")]
    public async Task It_says_which_removed_nodes_can_be_forgotten(string word, string said)
    {
        await using var node = ScriptedNode.Whole();
        node.On(
            FrameType.Topology,
            _ => ScriptedReply.Of(FrameType.TopologyReply, WithFormer(node, new FormerMember(5, "host5", 1), new FormerMember(8, "n2", Day)).Encode));
        var run = await CtlRun.AtAsync(node, "gc", "forget", word);
        run.Code.ShouldNotBe(ExitCode.Done);
        run.Error.ReplaceLineEndings(" ").ShouldSatisfyAllConditions(
            error => error.ShouldContain(said),
            error => error.ShouldContain("5 (host5, unreachable since 1970-01-01T00:00:00.001Z), 8 (n2, unreachable since 1970-01-02T00:00:00.000Z)"));
        node.Received.ShouldNotContain(request => request.Type == FrameType.ChangeTopology);
    }

    [TestCase("3", 0, "n3 has been unreachable")]
    [TestCase("5", 0, "Nothing blocks garbage collection")]
    [TestCase("5", 0, "history purge --prefix")]
    [TestCase("15", 10, "1 partition did not answer")]
    [TestCase("16", 2, "there is no partition 16")]
    public async Task It_can_be_asked_about_one_partition(string partition, int code, string said)
    {
        await using var node = Leading(15, new HeldFloor(3, FloorObstacle.Away, 3, 2 * Day, 5 * Day));
        var run = await CtlRun.AtAsync(node, "gc", "why", "--partition", partition);
        run.Code.ShouldBe(code, run.Error);
        (run.Out + run.Error).ReplaceLineEndings(" ").ShouldContain(said);
    }

    private static TopologyReply WithFormer(ScriptedNode node, params FormerMember[] former)
    {
        var sample = Samples.Topology();
        return sample with { Members = [.. sample.Members.Select(member => member with { Address = node.Address })], Former = former };
    }

    /// <summary>A node that leads so many partitions, the first ones, and reports blockers for some.</summary>
    private static ScriptedNode Leading(int partitions, params HeldFloor[] blockers) => ScriptedNode.Whole().On(FrameType.Floors, _ => ScriptedReply.Of(
        FrameType.FloorsReply,
        new FloorsReply(
            [.. blockers, .. Enumerable.Range(0, partitions).Where(p => blockers.All(o => o.Partition != p))
                .Select(p => new HeldFloor((ushort)p, FloorObstacle.None, 0, 0, 0))]).Encode));
}
