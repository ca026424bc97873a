using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Cluster;

/// <summary>cluster init, join, status, ring and members against nodes that answer as told.</summary>
internal sealed class ClusterCommandTests
{
    [Test]
    public async Task Init_prints_the_invitation()
    {
        await using var node = new ScriptedNode().On(FrameType.Init, _ => Reply(FrameType.InitReply, Waiting(1) with { Invitation = "kvd-join:a:7400/01" }));
        var run = await CtlRun.AtAsync(node, "cluster", "init", "--size", "5", "--partitions", "64", "--address", "host1", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        InitRequest.Decode(node.Only(FrameType.Init)).ShouldBe(new InitRequest { Size = 5, Partitions = 64, Address = "host1" });
        run.Document.GetProperty("invitation").GetString().ShouldBe("kvd-join:a:7400/01");
    }

    [TestCase(true)]
    [TestCase(false)]
    public async Task Join_takes_the_invitation_as_a_word_or_from_its_input_and_waits_for_the_cluster_when_all_have_joined(bool isWord)
    {
        await using var node = new ScriptedNode();
        node.On(FrameType.Join, _ => Reply(FrameType.JoinReply, Waiting(3) with { IsMember = node.Received.Count(r => r.Type == FrameType.Join) == 3 }));
        string[] words = ["cluster", "join", "--endpoints", node.Address];
        var run = await CtlRun.OfAsync(isWord ? [.. words, "kvd-join:a:1/02"] : words, [], isWord ? null : "kvd-join:a:1/02\nmore"u8.ToArray());
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ShouldBe("The cluster has 3 nodes: n1 a:1, n2 a:2, n3 a:3\n");
        node.Received.Where(r => r.Type == FrameType.Join).Select(r => JoinRequest.Decode(r.Body).Invitation).ShouldBe(Enumerable.Repeat("kvd-join:a:1/02", 3));
    }

    [Test]
    public async Task Join_returns_while_others_have_not_joined()
    {
        await using var node = new ScriptedNode().On(FrameType.Join, _ => Reply(FrameType.JoinReply, Waiting(2)));
        (await CtlRun.AtAsync(node, "cluster", "join", "kvd-join:a:1/02")).Code.ShouldBe(ExitCode.Done);
        node.Received.Count(r => r.Type == FrameType.Join).ShouldBe(1);
    }

    [Test]
    public async Task Join_says_who_does_not_reach_whom()
    {
        await using var node = new ScriptedNode()
            .On(FrameType.Join, _ => Reply(FrameType.JoinReply, Waiting(3) with { Obstacle = "n2 cannot reach n3 at a:3" }));
        var run = await CtlRun.OfAsync("cluster", "join", "kvd-join:a:1/02", "--endpoints", node.Address, "--timeout", "200ms");
        run.Code.ShouldBe(ExitCode.OutcomeUnknown);
        run.Error.ShouldContain("n2 cannot reach n3 at a:3");
    }

    [Test]
    public async Task Status_of_three_answering_nodes_is_healthy()
    {
        await using var cluster = new ThreeNodes();
        var run = await CtlRun.AtAsync(cluster.Nodes[1], "cluster", "status", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Out);
        run.Document.GetProperty("health").GetString().ShouldBe("healthy");
        run.Document.GetProperty("nodes").GetArrayLength().ShouldBe(3);
        (await CtlRun.AtAsync(cluster.Nodes[0], "cluster", "status")).Out.ShouldStartWith("healthy: all 3 nodes are up");
    }

    [Test]
    [Slow]
    public async Task Status_lists_a_silent_node_and_ends_with_10()
    {
        await using var cluster = new ThreeNodes();
        cluster.Nodes[2].On(FrameType.Status, _ => ScriptedReply.Silence);
        var run = await CtlRun.OfAsync("cluster", "status", "--json", "--endpoints", cluster.Nodes[0].Address, "--timeout", "500ms");
        run.Code.ShouldBe(ExitCode.Partial, run.Out);
        run.Document.GetProperty("nodes").EnumerateArray().Select(n => n.GetProperty("reachable").GetBoolean()).ShouldBe([true, true, false]);
    }

    [Test]
    [Slow]
    public async Task Watching_continues_until_interrupted()
    {
        await using var cluster = new ThreeNodes();
        using var interrupt = new CancellationTokenSource();
        var asked = 0;
        cluster.Nodes[0].On(FrameType.Topology, _ =>
        {
            if (Interlocked.Increment(ref asked) == 3) interrupt.Cancel();
            return ScriptedReply.Of(FrameType.TopologyReply, cluster.Topology.Encode);
        });
        var run = await CtlRun.OfAsync(["cluster", "status", "--watch", "--json", "--endpoints", cluster.Nodes[0].Address], [], interrupted: interrupt.Token);
        run.Code.ShouldBe(ExitCode.Interrupted);
        run.Documents.Count(d => d.GetProperty("schema").GetString() == "kvd.status/1").ShouldBeGreaterThanOrEqualTo(2);
    }

    [Test]
    public void The_ring_marks_moving_partitions_and_guesses_nothing()
    {
        MarksOf(HealthSamples.Healthy).Distinct().ShouldBe(["false"]);
        MarksOf(HealthSamples.Moving).Index().Where(mark => mark.Item == "true").Select(mark => mark.Index)
            .ShouldBe(HealthSamples.Moving.Moves.Keys.Order());
        MarksOf(HealthSamples.OneSilent).Distinct().Order().ShouldBe(["false", "null"]);

        static IEnumerable<string> MarksOf(KvStore.Core.Health.ClusterHealth cluster) =>
            System.Text.Json.JsonElement.Parse(RingDocument.Json(cluster).Finish().Span).GetProperty("ring").EnumerateArray()
                .Select(partition => partition.GetProperty("moving").GetRawText());
    }

    [Test]
    public async Task Ring_and_members_show_the_topology()
    {
        await using var node = new ScriptedNode();
        (await CtlRun.AtAsync(node, "cluster", "ring")).Out.ShouldContain("primary has not reported: 16");
        (await CtlRun.AtAsync(node, "cluster", "members")).Out.ShouldBe(MembersDocument.Text(Samples.Topology()));
        (await CtlRun.AtAsync(node, "cluster", "ring", "--json")).Document.GetProperty("ring").GetArrayLength().ShouldBe(16);
        (await CtlRun.AtAsync(node, "cluster", "members", "--json")).Document.GetProperty("nodes").GetArrayLength().ShouldBe(3);
    }

    [TestCase("cluster status")]
    [TestCase("cluster ring")]
    [TestCase("cluster members")]
    [TestCase("explain k")]
    public async Task Before_init_all_is_refused_with_the_advice_to_form_the_cluster(string command)
    {
        var refusal = new ErrorReply { Code = KvError.NotInitialized, Message = "no cluster yet" };
        await using var node = new ScriptedNode().Refuse(FrameType.Topology, refusal).Refuse(FrameType.Explain, refusal);
        var run = await CtlRun.AtAsync(node, [.. command.Split(' '), "--json"]);
        run.Code.ShouldBe(ExitCode.Refused);
        run.Document.GetProperty("error").GetString().ShouldBe("not_initialized");
        run.Document.GetProperty("advice").GetString()!.ShouldContain("cluster init");
    }

    private static InitReply Waiting(int nodes) =>
        new() { Size = 3, Nodes = [.. Enumerable.Range(1, nodes).Select(i => new InitMember(0, $"n{i}", $"a:{i}"))] };

    private static ScriptedReply Reply(FrameType type, InitReply reply) => ScriptedReply.Of(type, reply.Encode);

    [Test]
    public async Task Watching_shows_at_once_that_nothing_answers()
    {
        using var interrupted = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        using var output = new WatchedStream(interrupted.Cancel);
        var streams = new CtlStreams { Out = output, Error = TextWriter.Null, OpenInput = () => Stream.Null, Environment = _ => null };
        (await CtlMain.RunAsync(["cluster", "status", "--watch", "--json", "--endpoints", "127.0.0.1:1"], streams, interrupted.Token))
            .ShouldBe(ExitCode.Interrupted);
        output.Flushed.ShouldBeGreaterThan(0);
    }

    /// <summary>Three nodes that know each other's addresses.</summary>
    private sealed class ThreeNodes : IAsyncDisposable
    {
        public ThreeNodes()
        {
            var sample = Samples.Topology();
            Topology = sample with { Members = [.. sample.Members.Select((m, i) => m with { Address = Nodes[i].Address })] };
            for (var i = 0; i < Nodes.Length; i++)
            {
                var status = Samples.Answering(Topology, (ushort)(i + 1)).Status!;
                Nodes[i].On(FrameType.Topology, _ => ScriptedReply.Of(FrameType.TopologyReply, Topology.Encode));
                Nodes[i].On(FrameType.Status, _ => ScriptedReply.Of(FrameType.StatusReply, status.Encode));
            }
        }

        public ScriptedNode[] Nodes { get; } = [new(), new(), new()];

        public TopologyReply Topology { get; }

        public async ValueTask DisposeAsync()
        {
            foreach (var node in Nodes) await node.DisposeAsync();
        }
    }

    /// <summary>What a reader would see.</summary>
    private sealed class WatchedStream(Action flushed) : MemoryStream
    {
        public long Flushed { get; private set; }

        public override void Flush()
        {
            Flushed = Length;
            flushed();
        }
    }
}
