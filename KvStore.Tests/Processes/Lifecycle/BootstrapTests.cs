using System.Buffers;
using System.Text;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl;
using KvStore.Tests.Daemon.Membership;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Lifecycle;

/// <summary>Three hosts form a cluster: one bootstraps it, and the others join. A node that is killed meanwhile resumes where it stopped.</summary>
[TestFixture]
[Parallelizable]
internal sealed class BootstrapTests
{
    private static readonly MemberClient s_members = MemberClient.OverSockets(default);

    [Test]
    public void The_cluster_works_when_the_last_node_has_joined() => WithNodes(nodes =>
    {
        var invitation = Found(nodes[0]);
        Found(nodes[0]).ShouldBe(invitation);
        var second = Kvctl.RunWithInput(nodes[1].LocalSocket, Encoding.UTF8.GetBytes(invitation + "\n"), "cluster", "join");
        second.ExitCode.ShouldBe(0, second.Error);
        second.Out.ShouldContain("is waiting for one more node");
        Kvctl.Run(nodes[1].Endpoint, "get", "k").Error.ShouldContain("2 of 3 nodes have joined");
        Kvctl.Run(nodes[1].LocalSocket, "cluster", "status").Error.ShouldEndWith("Type 'sudo kvctl cluster join' on the hosts that are missing\n");

        Join(nodes[2], invitation).Out.ShouldStartWith($"The cluster has 3 nodes: n1 {nodes[0].Endpoint}");
        Kvctl.Run(nodes[2].Endpoint, "put", "k", "v").ExitCode.ShouldBe(0);
        Join(nodes[2], invitation).ExitCode.ShouldBe(0);
        Kvctl.Run(nodes[0].LocalSocket, "cluster", "init").Error.ShouldContain("type 'sudo kvctl cluster invite'");
    });

    [Test]
    public void A_waiting_node_resumes_after_a_kill() => WithNodes(nodes =>
    {
        var invitation = Found(nodes[0]);
        Join(nodes[1], invitation);
        foreach (var node in nodes.Take(2))
        {
            node.Kill();
            node.Start();
        }

        Join(nodes[2], invitation);
        Eventually.Holds(() => Kvctl.Run(nodes[1].Endpoint, "cluster", "status"), r => r.ExitCode == 0).Out.ShouldStartWith("healthy: all 3 nodes are up");
    });

    /// <summary>The first node is lost after it has created the cluster, and before the third node learns of that.</summary>
    [Test]
    public async Task Every_member_sends_the_cluster_file_to_nodes_that_lack_it()
    {
        await using var third = new ScriptedNode().On(FrameType.Hello, _ => ScriptedReply.Of(FrameType.HelloAck, new HelloAck { Incarnation = 33 }.Encode));
        WithNodes(nodes =>
        {
            Invitation.TryParse(Found(nodes[0]), out var invitation).ShouldBeTrue();
            Join(nodes[1], $"{invitation}");
            var self = new JoinApplication { Proof = invitation.Proof, Incarnation = 33, Name = "n3", Address = third.Address };
            Eventually.Holds(() =>
            {
                var body = new ArrayBufferWriter<byte>();
                self.Encode(body);
                var welcome = s_members.AskAsync(nodes[0].Endpoint, new Hello(), (FrameType)PeerFrame.JoinApplication, body.WrittenMemory, JoinAnswer.Decode,
                    TimeSpan.FromSeconds(5), null, default).GetAwaiter().GetResult();
                self = self with { Reached = [.. welcome.Arrived.Select(node => node.Incarnation)] };
                return File.Exists(Path.Combine(nodes[1].DataDirectory, "cluster"));
            }, hasBegun => hasBegun);
            nodes[0].Kill();

            using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(30));
            var pending = new PendingCluster { Address = third.Address, Invitation = invitation.Proof, Hosts = [nodes[0].Endpoint, nodes[1].Endpoint] };
            var cluster = new JoinClient(pending, self, _ => { }, LoneMember.Platform(), NullLogger.Instance).WaitAsync(timeout.Token).GetAwaiter().GetResult();
            cluster.Topology.Members.Select(member => member.Name).ShouldBe(["n1", "n2", "n3"]);
        });
    }

    [Test]
    public void Further_nodes_join_with_an_invitation_of_any_member() => WithNodes(4, nodes =>
    {
        KvdCluster.Form([.. nodes.Take(3).Select(node => node.LocalSocket)], 16);
        nodes[0].Kill();
        var invitation = Kvctl.Run(nodes[1].LocalSocket, "cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!;
        Join(nodes[3], invitation, "--detach").Out.ShouldStartWith("The cluster has 4 nodes");
        Kvctl.Run(nodes[2].Endpoint, "cluster", "members").Out.ShouldContain(nodes[3].Endpoint);
        Kvctl.Run(nodes[3].Endpoint, "put", "k", "v").ExitCode.ShouldBe(0);

        // A second node with the same name is refused, and stays free to join elsewhere.
        using var fifth = new KvdProcess("n4", Path.Combine(nodes[3].DataDirectory, "other"));
        fifth.Start();
        Refusal(fifth, invitation).ShouldContain("has admitted all the nodes");
        invitation = Kvctl.Run(nodes[1].LocalSocket, "cluster", "invite", "--json").Json
            .GetProperty("invitation").GetString()!;
        Refusal(fifth, invitation).ShouldContain("kvctl cluster replace n4");
        File.Exists(Path.Combine(fifth.DataDirectory, "cluster.pending")).ShouldBeFalse();
    });

    /// <summary>Older members dial the newer ones. If one of them cannot, the partitions that it leads would wait forever.</summary>
    [Test]
    public async Task A_node_that_a_member_cannot_reach_does_not_join()
    {
        var shutOut = 0UL;
        await using var fourth = new ScriptedNode().On(FrameType.Hello, hello =>
            Hello.Decode(hello).Incarnation == shutOut ? ScriptedReply.Close : ScriptedReply.Of(FrameType.HelloAck, new HelloAck { Incarnation = 44 }.Encode));
        WithNodes(nodes =>
        {
            KvdCluster.Form([.. nodes.Select(node => node.LocalSocket)], 16);
            Invitation.TryParse(Kvctl.Run(nodes[0].LocalSocket, "cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!, out var invitation)
                .ShouldBeTrue();
            var self = new JoinApplication { Proof = invitation.Proof, Incarnation = 44, Name = "n4", Address = fourth.Address };
            var members = Eventually.Holds(Ask, welcome => welcome.Arrived.Count == 4).Arrived;
            self = self with { Reached = [.. members.Select(member => member.Incarnation)] };
            shutOut = members.Single(member => member.Name == "n2").Incarnation;
            Eventually.Holds(Ask, welcome => welcome.BlockedReason.Length > 0).BlockedReason.ShouldStartWith($"n2 cannot reach n4 at {fourth.Address}");
            Kvctl.Run(nodes[0].Endpoint, "cluster", "members").Out.ShouldNotContain("n4");
            shutOut = 0;
            Eventually.Holds(Ask, welcome => welcome.ClusterFile.Length > 0);

            JoinAnswer Ask()
            {
                var body = new ArrayBufferWriter<byte>();
                self.Encode(body);
                return s_members.AskAsync(nodes[0].Endpoint, new Hello(), (FrameType)PeerFrame.JoinApplication, body.WrittenMemory, JoinAnswer.Decode,
                    TimeSpan.FromSeconds(10), null, default).GetAwaiter().GetResult();
            }
        });
    }

    /// <summary>The successor runs on another host, or on the same host with an empty disk.</summary>
    [TestCase(3)]
    [TestCase(0)]
    [Slow]
    public void A_node_replaces_a_dead_one(int successor) => WithNodes(4, nodes =>
    {
        KvdCluster.Form([.. nodes.Take(3).Select(node => node.LocalSocket)], 16);
        nodes[0].Kill();
        Directory.Delete(nodes[0].DataDirectory, recursive: true);
        if (successor == 0) nodes[0].Start();
        Kvctl.Run(nodes[1].LocalSocket, "cluster", "invite", "--plan").Out.ShouldStartWith("the new node joins: would copy ");

        // The other nodes need a moment to detect the failure.
        var plan = Eventually.Holds(() => Kvctl.Run(nodes[1].LocalSocket, "cluster", "replace", "n1", "--plan").Out,
            text => text.Contains("n1 cannot be reached. Fast writes that only it has are missing until it starts.", StringComparison.Ordinal));
        plan.ShouldStartWith("the new node replaces n1: would copy 16 of 48 replicas");
        Refusal(nodes[1], Replacing("n2"))
            .ShouldContain($"sudo kvctl node safe-to-wipe n2 && sudo kvctl node drain n2 && sudo systemctl stop kvd && sudo find '{nodes[1].DataDirectory}'");
        var needed = Kvctl.Run(nodes[1].LocalSocket, "node", "safe-to-wipe", "n2");
        needed.ExitCode.ShouldBe(ExitCode.Refused, needed.ToString());
        needed.Out.ReplaceLineEndings(" ").ShouldContain("because n1 ");
        Refusal(nodes[1], Replacing("n1")).ShouldContain("cannot take the place of n1");
        Kvctl.Run(nodes[1].LocalSocket, "cluster", "replace", "n9").Error.ShouldContain("no member is called n9. There are n1, n2, n3");
        Join(nodes[successor], Replacing("n1")).Out.ShouldContain("done after");
        Eventually.Holds(() => Kvctl.Run(nodes[1].Endpoint, "cluster", "status"), r => r.ExitCode == 0).Out.ShouldStartWith("healthy: all 3 nodes are up");
        if (successor == 3)
            foreach (var option in (string[][])[[], ["--plan"]])
                Kvctl.Run(nodes[1].LocalSocket, ["cluster", "replace", "n1", .. option]).Out.ShouldStartWith("n4 replaces n1: already done\n");

        string Replacing(string name) => Kvctl.Run(nodes[1].LocalSocket, "cluster", "replace", name, "--json").Json.GetProperty("invitation").GetString()!;
    });

    [Test]
    public void Membership_commands_need_the_local_socket() => WithNodes(nodes =>
    {
        var refused = Kvctl.Run(nodes[0].Endpoint, "cluster", "init");
        refused.ExitCode.ShouldBe(ExitCode.Unauthorized, refused.Error);
        refused.Error.ShouldContain($"add sudo and --endpoints {nodes[0].LocalSocket}");
        Kvctl.Run(nodes[0].Endpoint, "cluster", "join", $"kvd-join:{nodes[1].Endpoint}/{new string('0', 44)}").ExitCode.ShouldBe(ExitCode.Unauthorized);
    });

    [Test]
    public void A_wrong_invitation_changes_nothing() => WithNodes(nodes =>
    {
        var invitation = Found(nodes[0]);
        Refusal(nodes[0], invitation).ShouldContain("on the other hosts");
        Refusal(nodes[1], invitation.Replace(nodes[0].Endpoint, nodes[2].Endpoint, StringComparison.Ordinal))
            .ShouldContain("n3 is not a member of a cluster, and is not bootstrapping one");
        Refusal(nodes[1], invitation.Replace(nodes[0].Endpoint, nodes[1].Endpoint, StringComparison.Ordinal)).ShouldContain("is this node itself");
        Refusal(nodes[1], invitation[..^4] + "0000").ShouldContain("for another cluster");
        Refusal(nodes[1], "kvd-join:").ShouldContain("not a whole invitation");
        File.Exists(Path.Combine(nodes[1].DataDirectory, "cluster.pending")).ShouldBeFalse();
        Kvctl.Run(nodes[1].Endpoint, "get", "k").Error.ShouldContain("not a member of a cluster yet");
    });

    /// <summary>The node pushes the first topology over open connections, like any later one.</summary>
    [Test]
    public void Clients_that_connected_before_the_bootstrap_receive_the_topology() => WithNodes(nodes =>
    {
        var client = KvClient.ConnectAsync(new KvClientOptions { Endpoints = [nodes[0].Endpoint] }).GetAwaiter().GetResult();
        client.KnownTopology.ShouldBeNull();
        KvdCluster.Form([.. nodes.Select(node => node.LocalSocket)], 16);
        Eventually.Holds(() => client.KnownTopology?.Members.Count, count => count == 3);
        client.DisposeAsync().AsTask().GetAwaiter().GetResult();
    });

    private static string Found(KvdProcess node) =>
        Eventually.Holds(() => Kvctl.Run(node.LocalSocket, "cluster", "init", "--partitions", "16", "--json"), r => r.ExitCode == 0)
            .Json.GetProperty("invitation").GetString()!;

    private static ProcessResult Join(KvdProcess node, string invitation, params string[] options) =>
        Eventually.Holds(() => Kvctl.Join(node.LocalSocket, invitation, options), r => r.ExitCode == 0);

    private static string Refusal(KvdProcess node, string invitation) =>
        Eventually.Holds(() => Kvctl.Join(node.LocalSocket, invitation), r => r.ExitCode is ExitCode.Refused or ExitCode.Unauthorized)
            .Error;

    private static void WithNodes(Action<List<KvdProcess>> run) => WithNodes(3, run);

    private static void WithNodes(int count, Action<List<KvdProcess>> run)
    {
        var directory = Directory.CreateTempSubdirectory("kvd-test-").FullName;
        var nodes = Enumerable.Range(1, count).Select(i => new KvdProcess($"n{i}", directory)).ToList();
        try
        {
            KvdProcess.Start(nodes);
            run(nodes);
        }
        finally
        {
            foreach (var node in nodes) node.Dispose();
            Directory.Delete(directory, true);
        }
    }
}
