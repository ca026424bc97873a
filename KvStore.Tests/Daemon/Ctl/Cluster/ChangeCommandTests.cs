using System.Text;
using KvStore.Core.Health;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Cluster.Operations;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Daemon.Ctl.Framework;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Cluster;

/// <summary>Changes of the cluster and their operations, against a node that answers as told.</summary>
public sealed class ChangeCommandTests
{
    private const string ForClients = """
        Clients must not depend on the address of n4. Put the addresses from
        'kvctl cluster members' into their connection strings, between the @ and the /,
        and into their lists of endpoints. If you use cluster.members, update it in
        kvd.conf on all hosts.

        """;

    [Test]
    public async Task Leave_waits_until_the_operation_is_done()
    {
        await using var node = Changing(OperationResult.Done);
        var run = await CtlRun.AtAsync(node, "cluster", "leave", "n4");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ShouldBe($"n4 leaves: 16 of 48 replicas, 3.0 MiB (op 13)\n{ForClients}n4 leaves: done after 38 s\n");
        ChangeRequest.Decode(node.Only(FrameType.ChangeTopology)).ShouldBe(new ChangeRequest.Leave("n4"));
    }

    [TestCase("cluster rebuild", ExitCode.Done, 1)]
    [TestCase("cluster rebuild --json", ExitCode.Done, 1)]
    [TestCase("cluster rebuild --plan --json", ExitCode.Done, 1)]
    [TestCase("--json cluster rebuild --detach", ExitCode.Done, 1)]
    [TestCase("cluster rebuild --plan=no", ExitCode.Usage, 0)]
    [TestCase("cluster rebuild --timeout --plan", ExitCode.Usage, 0)]
    [TestCase("cluster rebuild n4 --json", ExitCode.Usage, 0)]
    [TestCase("cluster rebuild --help", ExitCode.Done, 0)]
    [TestCase("help cluster rebuild", ExitCode.Done, 0)]
    public async Task A_rebuild_asks_for_at_most_one_change(string line, int status, int changes)
    {
        await using var node = Changing(OperationResult.Done);
        var run = await CtlRun.AtAsync(node, line.Split(' '));
        run.Code.ShouldBe(status, run.Error);
        node.Received.Count(request => request.Type == FrameType.ChangeTopology).ShouldBe(changes);
        if (changes == 0) return;
        var sent = ChangeRequest.Decode(node.Only(FrameType.ChangeTopology));
        sent.ShouldBeOfType<ChangeRequest.Rebuild>().Nodes.ShouldBeEmpty();
        sent.IsPlan.ShouldBe(line.Contains("--plan", StringComparison.Ordinal));
    }

    [Test]
    public async Task Names_and_numbers_may_stand_behind_two_dashes()
    {
        await using var node = Changing(OperationResult.Done);
        (await CtlRun.AtAsync(node, "cluster", "leave", "--detach", "--", "n4")).Code.ShouldBe(ExitCode.Done);
        ChangeRequest.Decode(node.Only(FrameType.ChangeTopology)).ShouldBe(new ChangeRequest.Leave("n4"));
        (await CtlRun.AtAsync(node, "op", "wait", "--", "13")).Code.ShouldBe(ExitCode.Done);
        (await CtlRun.AtAsync(node, "node", "safe-to-stop", "--json", "--", "n1")).Documents.ShouldHaveSingleItem().GetProperty("schema").GetString()
            .ShouldBe("kvd.stop/1");
    }

    /// <summary>`cluster leave n4 --json | head -1`</summary>
    [Test]
    public async Task The_exit_status_reports_the_result_even_if_the_output_is_closed()
    {
        await using var node = Changing(OperationResult.Cancelled);
        using var output = new LostStream(new OutputClosedException());
        var streams = new CtlStreams { Out = output, Error = TextWriter.Null, OpenInput = () => Stream.Null, Environment = _ => null };
        (await CtlMain.RunAsync(["cluster", "leave", "n4", "--json", "--endpoints", node.Address], streams, CancellationToken.None))
            .ShouldBe(ExitCode.Cancelled);
    }

    [Test]
    public async Task An_operation_that_was_cancelled_ends_with_9()
    {
        await using var node = Changing(OperationResult.Cancelled);
        var run = await CtlRun.AtAsync(node, "op", "wait", "13", "--json");
        run.Code.ShouldBe(ExitCode.Cancelled, run.Error);
        run.Documents.Select(document => document.GetProperty("state").GetString()).ShouldBe(["open", "cancelled"]);
    }

    [Test]
    public async Task A_plan_changes_nothing_and_waits_for_nothing()
    {
        await using var node = Changing(OperationResult.Done);
        var run = await CtlRun.AtAsync(node, "cluster", "rebalance", "--weight", "n4=2", "--weight", "n1=3", "--plan");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ShouldBe($"n4 leaves: would copy 16 of 48 replicas, 3.0 MiB, which takes 1 s or more\n{ForClients}");
        var request = ChangeRequest.Decode(node.Only(FrameType.ChangeTopology)).ShouldBeOfType<ChangeRequest.Rebalance>();
        request.IsPlan.ShouldBeTrue();
        request.Weights.ShouldBe([("n4", 2U), ("n1", 3U)]);
    }

    [Test]
    public async Task An_interrupted_wait_says_that_the_operation_continues()
    {
        await using var node = Changing(OperationResult.Open);
        using var interrupt = new CancellationTokenSource();
        node.On(FrameType.Status, _ =>
        {
            interrupt.Cancel();
            return ScriptedReply.Silence;
        });
        var run = await CtlRun.OfAsync(["cluster", "leave", "n4", "--endpoints", node.Address], [], interrupted: interrupt.Token);
        run.Code.ShouldBe(ExitCode.Interrupted);
        run.Error.ShouldBe("operation 13 continues in the background. To wait for it, run 'sudo kvctl op wait 13'\n");
    }

    [Test]
    public async Task An_unknown_node_or_operation_is_a_usage_error()
    {
        await using var node = Changing(OperationResult.Open)
            .Refuse(FrameType.ChangeTopology, ErrorReply.Refusal(KvError.NotFound, "there is none", isWrite: true));
        foreach (var line in (string[])[
            "op show 5", "op wait 5", "op show 77", "op wait 77", "op cancel 5", "cluster leave n9", "node drain n9", "node safe-to-stop n9"])
        {
            var run = await CtlRun.AtAsync(node, line.Split(' '));
            run.Code.ShouldBe(ExitCode.Usage, $"{line}: {run.Error}");
            run.Error.ShouldContain("not_found");
        }
    }

    [TestCase("cluster leave n4", ExitCode.OutcomeUnknown)]
    [TestCase("op cancel 13", ExitCode.OutcomeUnknown)]
    [TestCase("op pause", ExitCode.OutcomeUnknown)]
    [TestCase("cluster recover --yes", ExitCode.OutcomeUnknown)]
    [TestCase("node drain n1", ExitCode.OutcomeUnknown)]
    [TestCase("cluster leave n4 --plan", ExitCode.Unclassified)]
    public async Task A_change_without_an_answer_may_have_begun(string line, int status)
    {
        await using var node = Changing(OperationResult.Open);
        foreach (var type in (FrameType[])[FrameType.ChangeTopology, FrameType.Recover, FrameType.Drain]) node.On(type, _ => ScriptedReply.Close);
        var run = await CtlRun.AtAsync(node, line.Split(' '));
        run.Code.ShouldBe(status, run.Error);
        run.Error.Contains("repeat the command", StringComparison.Ordinal).ShouldBe(status == ExitCode.OutcomeUnknown, run.Error);
    }

    /// <summary>If the host is only cut off, the command costs what the others have acknowledged since.</summary>
    [TestCase("n3, n2", ExitCode.Done, "--lost", "n2", "--lost", "n3")]
    [TestCase("n2", ExitCode.Usage, "--lost", "n2", "--lost", "n3")]
    [TestCase("n2", ExitCode.Usage, "--lost", "n2", "--lost", "n3", "--json")]
    [TestCase("yes", ExitCode.Done, "--json")]
    [TestCase("", ExitCode.Usage)]
    public async Task A_forced_recovery_asks_for_confirmation(string typed, int status, params string[] options)
    {
        await using var node = Changing(OperationResult.Open)
            .On(FrameType.Recover, _ => ScriptedReply.Of(FrameType.RecoverReply, new RecoverReply { PartitionCount = 16 }.Encode));
        var run =
            await CtlRun.OfAsync(["--endpoints", node.Address, "cluster", "recover", .. options], [], Encoding.UTF8.GetBytes($"{typed}\n"), isTerminal: true);
        run.Code.ShouldBe(status, run.Error);
        run.Error.ReplaceLineEndings(" ")
            .ShouldContain(options.Contains("--lost") ? "whether n2 and n3 still run" : "Writes that it lacks are permanently lost");
        node.Received.Any(request => request.Type == FrameType.Recover).ShouldBe(status == ExitCode.Done);
    }

    [TestCase(3u, 8ul, "n1 still leads 3 partitions")]
    [TestCase(0u, 8ul, "n1 has 8 fast writes that are not yet replicated to a quorum")]
    public async Task A_node_that_others_still_need_stays_drained(uint led, ulong atRisk, string what)
    {
        await using var node = Changing(OperationResult.Open)
            .On(FrameType.Drain, _ => ScriptedReply.Of(FrameType.DrainReply, new DrainReply(led, atRisk).Encode));
        var run = await CtlRun.OfAsync(["node", "drain", "n1", "--endpoints", node.Address, "--timeout", "1s"], []);
        run.Code.ShouldBe(ExitCode.OutcomeUnknown, run.Error);
        run.Error.ShouldContain(what);
        run.Error.ShouldContain("kvctl node drain n1 --undo");
    }

    [Test]
    public async Task A_refusal_is_said_with_its_reason()
    {
        await using var node = Changing(OperationResult.Open)
            .Refuse(FrameType.ChangeTopology, new ErrorReply { Code = KvError.InvalidRequest, Message = "n1 cannot leave", Outcome = Outcome.NotApplied });
        var run = await CtlRun.AtAsync(node, "cluster", "leave", "n1");
        run.Code.ShouldBe(ExitCode.Refused);
        run.Error.ShouldContain("n1 cannot leave");
    }

    [Test]
    public void The_progress_says_how_fast_and_how_long()
    {
        var pace = new Throughput();
        var progress = new OperationProgress(Samples.Joining with { Bytes = 1 << 30 }, 0.25, []);
        ProgressLine.Text(progress, 0.25, pace, TimeSpan.Zero).ShouldStartWith("n4 joins [######..................] 25.0%  256.0 MiB");
        ProgressLine.Text(progress with { Done = 0.5 }, 0.25, pace, TimeSpan.FromSeconds(8))
            .ShouldBe("n4 joins [############............] 50.0%  512.0 MiB, 32.0 MiB/s, 16 s left");
        ProgressLine.Text(progress with { WaitsFor = ["n2 is down"] }, 0.25, pace, TimeSpan.FromSeconds(9)).ShouldBe("n4 joins 25.0%, waiting: n2 is down");
    }

    /// <summary>A node at which the operation 13 is open when it is asked first, and ends before the next question.</summary>
    private static ScriptedNode Changing(OperationResult end)
    {
        var node = new ScriptedNode();
        var begun = Samples.Joining with { Id = 13, Kind = OperationKind.Leave };
        var isAsked = false;
        node.On(
            FrameType.ChangeTopology,
            _ => ScriptedReply.Of(FrameType.ChangeTopologyReply, (Samples.Change with { Version = 13, Operation = begun, Ended = [] }).Encode));
        node.On(FrameType.Status, _ =>
        {
            isAsked = true;
            return ScriptedReply.Of(FrameType.StatusReply, (Samples.Answering(Samples.Topology(), 1).Status! with { TopologyVersion = 13 }).Encode);
        });
        node.On(FrameType.Topology, _ =>
        {
            var topology = Samples.Topology();
            var now = isAsked && end != OperationResult.Open ? begun with { Result = end, EndedMs = begun.StartedMs + 38_000 } : begun;
            return ScriptedReply.Of(
                FrameType.TopologyReply,
                (topology with { Version = 13, Members = [topology.Members[0] with { Address = node.Address }], Operations = [now] }).Encode);
        });
        return node;
    }
}
