using System.Diagnostics;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using KvStore.Tests.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

internal sealed class BenchCommandTests
{
    [Test]
    public async Task A_mix_with_gets_stores_all_keys_first_and_then_does_as_many_operations_as_asked()
    {
        await using var node = ScriptedNode.Whole();
        var run = await BenchAsync(node, "--ops", "500", "--keys", "50", "--clients", "4", "--depth", "2", "--mix", "get=1,put=1", "--value-size", "10");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.ShouldContain("preloading 50 keys of 10 bytes");
        run.Document.GetProperty("ops").GetString().ShouldBe("500");
        run.Document.GetProperty("errors").GetPropertyCount().ShouldBe(0);
        var latency = run.Document.GetProperty("latency_us");
        latency.GetProperty("p50").GetDouble().ShouldBeGreaterThan(0);
        latency.GetProperty("max").GetDouble().ShouldBeGreaterThanOrEqualTo(latency.GetProperty("p999").GetDouble());
        var writes = PutsOf(node).Select(body => WriteRequestView.Decode(body).First.Value.Length).ToArray();
        writes.ShouldAllBe(length => length == 10);
        (writes.Length - 50 + node.Received.Count(r => r.Type == FrameType.Get)).ShouldBe(500);
        node.Received.Count(r => r.Type == FrameType.Get).ShouldBeInRange(150, 350);
    }

    [Test]
    public async Task Puts_alone_need_no_filling_and_are_as_strong_as_asked()
    {
        await using var node = ScriptedNode.Whole();
        var run = await BenchAsync(node, "--ops", "20", "--keys", "5", "--mix", "put=1", "--strong", "--zipf", "0.99");
        run.Error.ShouldBeEmpty();
        var modes = PutsOf(node).Select(body => WriteRequestView.Decode(body).Mode).ToArray();
        modes.Length.ShouldBe(20);
        modes.ShouldAllBe(mode => mode == WriteMode.Strong);
    }

    [Test]
    public async Task A_duration_ends_it()
    {
        await using var node = ScriptedNode.Whole();
        var run = await BenchAsync(node, "--duration", "300ms", "--keys", "5", "--no-fill", "--quorum");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Document.GetProperty("seconds").GetDouble().ShouldBeGreaterThanOrEqualTo(0.3);
        GetRequestView.Decode(node.Received.First(r => r.Type == FrameType.Get).Body).Consistency.ShouldBe(ReadConsistency.Quorum);
    }

    [Test]
    public async Task Connects_to_every_member_before_it_measures()
    {
        var nodes = StubNode.Cluster(3, 16, (node, request) =>
        {
            if (request.Type == FrameType.Status) request.Reply(FrameType.StatusReply, new StatusReply { State = NodeState.Up }.Encode);
            else request.Applied(node.Node);
        });
        var run = await CtlRun.OfAsync("--endpoints", nodes[0].Address, "bench", "--ops", "1", "--mix", "put=1", "--clients", "4", "--connections", "4");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        nodes.Select(node => node.Connections).ShouldBe([4, 4, 4]);
        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task Opens_as_many_connections_as_asked_and_says_so()
    {
        await using var node = ScriptedNode.Whole()
            .On(FrameType.Status, _ => ScriptedReply.Of(FrameType.StatusReply, new StatusReply { State = NodeState.Up }.Encode));
        var run = await BenchAsync(node, "--ops", "50", "--keys", "5", "--mix", "put=1", "--clients", "8", "--connections", "4");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Document.GetProperty("connections").GetInt32().ShouldBe(4);
        run.Document.GetProperty("at_a_time").GetInt32().ShouldBe(8);
        node.Connections.ShouldBe(4);
        (await BenchAsync(node, "--ops", "5", "--clients", "2", "--connections", "3")).Code.ShouldBe(ExitCode.Usage);
    }

    /// <summary>One answer is late, and so is everything behind it: a closed loop would count one slow operation.</summary>
    [Test]
    public async Task With_a_rate_the_waiting_behind_a_slow_answer_counts()
    {
        await using var node = ScriptedNode.Whole();
        var gets = 0;
        node.On(FrameType.Get, _ =>
        {
            var asked = Stopwatch.StartNew();
            while (gets == 0 && asked.ElapsedMilliseconds < 400) Thread.Yield();
            gets++;
            return ScriptedReply.Of(FrameType.GetReply, output => GetReply.Encode(output, [Samples.LocalRead]));
        });
        var run = await BenchAsync(node, "--ops", "100", "--rate", "200", "--clients", "1", "--keys", "5", "--no-fill", "--mix", "get=1");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Document.GetProperty("rate").GetInt32().ShouldBe(200);
        run.Document.GetProperty("seconds").GetDouble().ShouldBeGreaterThanOrEqualTo(0.49);
        run.Document.GetProperty("latency_us").GetProperty("p50").GetDouble().ShouldBeGreaterThan(50_000);
    }

    [Test]
    public async Task With_a_rate_operations_that_could_not_begin_count_as_failed()
    {
        await using var node = ScriptedNode.Whole();
        var answers = 0;
        node.On(FrameType.Get, _ =>
        {
            var asked = Stopwatch.StartNew();
            while (answers == 50 && asked.ElapsedMilliseconds < 600) Thread.Yield();
            answers++;
            return ScriptedReply.Of(FrameType.GetReply, output => GetReply.Encode(output, [Samples.LocalRead]));
        });
        var run = await BenchAsync(node, "--duration", "1s", "--rate", "100", "--clients", "1", "--keys", "5", "--no-fill", "--mix", "get=1");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        var left = long.Parse(run.Document.GetProperty("errors").GetProperty("not_begun").GetString()!);
        (left + long.Parse(run.Document.GetProperty("ops").GetString()!)).ShouldBe(100);
    }

    [Test]
    public async Task Failures_are_counted_by_name()
    {
        await using var node = ScriptedNode.Whole();
        node.Refuse(FrameType.Write, new ErrorReply { Code = KvError.DiskFull, Message = "full", Outcome = Outcome.NotApplied });
        var run = await BenchAsync(node, "--ops", "10", "--keys", "5", "--no-fill", "--mix", "get=1,put=1");
        run.Code.ShouldBe(ExitCode.Partial);
        var failed = int.Parse(run.Document.GetProperty("errors").GetProperty("disk_full").GetString()!);
        (failed + int.Parse(run.Document.GetProperty("ops").GetString()!)).ShouldBe(10);
        (await BenchAsync(node, "--ops", "5", "--keys", "5", "--mix", "put=1")).Code.ShouldBe(ExitCode.Unclassified);
    }

    [Test]
    public async Task A_failed_filling_is_an_error()
    {
        await using var node = ScriptedNode.Whole();
        node.Refuse(FrameType.Write, new ErrorReply { Code = KvError.DiskFull, Message = "full", Outcome = Outcome.NotApplied });
        var run = await BenchAsync(node, "--ops", "10", "--keys", "5");
        run.Code.ShouldBe(ExitCode.Refused);
        run.Document.GetProperty("error").GetString().ShouldBe("disk_full");
    }

    [Test]
    public async Task An_interrupt_prints_what_there_is()
    {
        using var interrupt = new CancellationTokenSource();
        await using var node = ScriptedNode.Whole();
        var gets = 0;
        node.On(FrameType.Get, _ =>
        {
            if (Interlocked.Increment(ref gets) == 50) interrupt.Cancel();
            return ScriptedReply.Of(FrameType.GetReply, output => GetReply.Encode(output, [Samples.LocalRead]));
        });
        string[] words = ["bench", "--json", "--no-fill", "--keys", "5", "--mix", "get=1", "--duration", "1h", "--endpoints", node.Address, "--timeout", "30s"];
        var run = await CtlRun.OfAsync(words, [], interrupted: interrupt.Token);
        run.Code.ShouldBe(ExitCode.Interrupted);
        int.Parse(run.Document.GetProperty("ops").GetString()!).ShouldBeGreaterThanOrEqualTo(50);
    }

    [Test]
    public async Task It_deletes_the_keys_that_it_has_written_and_no_others()
    {
        await using var gateway = new SimGateway();
        (await gateway.RunAsync(isTerminal: false, "put", "bench-mine", "v")).Code.ShouldBe(ExitCode.Done);
        var run = await gateway.RunAsync(isTerminal: false, "bench", "--ops", "20", "--keys", "10", "--clients", "1");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        (await gateway.RunAsync(isTerminal: false, "scan", "--keys-only", "--quorum")).Out.ShouldBe("bench-mine\n");
    }

    [Test]
    public async Task Keys_that_it_cannot_delete_are_a_failure()
    {
        await using var gateway = new SimGateway();
        var full = new ErrorReply { Code = KvError.DiskFull, Message = "full", Outcome = Outcome.NotApplied };
        var writes = 0;
        gateway.BeforeWrite = () => ++writes > 1 ? ScriptedReply.Of(FrameType.Error, full.Encode) : null;
        var run = await gateway.RunAsync(isTerminal: false, "bench", "--ops", "1", "--mix", "put=1");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Error.ShouldContain("kvctl delete --prefix bench-");
    }

    private static IEnumerable<byte[]> PutsOf(ScriptedNode node) => node.Received
        .Where(r => r.Type == FrameType.Write && WriteRequestView.Decode(r.Body).First.Kind == WriteKind.Put)
        .Select(r => r.Body);

    private static Task<CtlRun> BenchAsync(ScriptedNode node, params string[] words) => CtlRun.AtAsync(node, ["bench", "--json", .. words]);
}
