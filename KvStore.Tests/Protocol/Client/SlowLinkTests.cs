using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Links;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Protocol.Client.ClientOutcomeTests;

namespace KvStore.Tests.Protocol.Client;

/// <summary>Nodes that are far away, or that this host does not reach at their addresses.</summary>
internal sealed class SlowLinkTests
{
    [Test]
    [Slow]
    public async Task A_distant_node_is_not_taken_for_a_silent_one()
    {
        await using var node = new StubNode(1, request => request.Found([1], 1));
        using var link = new PortForwarder(node.Address) { RoundTrip = TimeSpan.FromMilliseconds(700) };
        await using var client = await Connect(
            [node], options => options with { Endpoints = [link.Address], CoordinatorOnly = true, ConnectTimeout = options.Timeout });
        (await client.GetAsync("key"u8.ToArray())).Found.ShouldBeTrue();
    }

    [Test]
    public async Task The_member_at_a_local_socket_is_reached_there()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-");
        await using var outer = new StubNode(1, _ => { });
        await using var local = new StubNode(1, request =>
        {
            if (request.Type == FrameType.Status) request.Reply(FrameType.StatusReply, new StatusReply { State = NodeState.Up }.Encode);
            else request.Applied(1);
        }, $"{directory.FullName}/kvd.sock");
        local.Topology = StubNode.TopologyOf([outer], 16);
        await using var client = await Connect([local]);
        (await client.Admin.StatusAsync(outer.Address)).State.ShouldBe(NodeState.Up);
        await client.PutAsync("key"u8.ToArray(), default);
        outer.Connections.ShouldBe(0);
        directory.Delete(recursive: true);
    }

    [Test]
    public async Task A_survey_asks_a_late_member_again_only_if_a_peer_receives_its_heartbeats([Values] bool isHeard)
    {
        var nodes = StubNode.Cluster(3, 16, (node, request) =>
        {
            var status = new StatusReply { Node = node.Node, State = NodeState.Up, ClusterId = 7, Peers = [new PeerView { Node = 3, IsHeard = isHeard }] };
            if (node.Node < 3 || node.Requests.Count > 1) request.Reply(FrameType.StatusReply, status.Encode);
        });
        await using var client = await Connect(nodes, options => options with { CoordinatorOnly = true });
        var cluster = await ClusterSurvey.AskAsync(client, TimeSpan.FromSeconds(1), CancellationToken.None);
        (cluster.Members.Single(member => member.Member.Node == 3).Status is not null).ShouldBe(isHeard);
        await Stop(nodes);
    }
}
