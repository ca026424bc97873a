using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

[TestFixture]
internal sealed class BatchCommandTests
{
    [Test]
    public async Task Every_line_becomes_an_operation_and_gets_a_line()
    {
        await using var node = new ScriptedNode();
        var run = await RunAsync(
            node,
            """
            {"op":"put","key":"{a}1","value":"x","ttl":"2m","if_absent":true}

            {"op":"put","key":{"base64":"/w=="},"value":{"utf8":"\u00e9"},"if_version":"7.318"}
            {"op":"delete","key":{"utf8":"{a}2"}}
            """);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Documents.Select(d => d.GetProperty("schema").GetString()).ShouldBe(["kvd.write/1", "kvd.write/1", "kvd.write/1"]);
        run.Documents[1].GetProperty("key").GetProperty("base64").GetString().ShouldBe("/w==");
        run.Documents[2].GetProperty("existed").GetBoolean().ShouldBeFalse();

        var request = WriteRequestView.Decode(node.Only(FrameType.Write));
        (request.Mode, request.PerPartition, request.Count).ShouldBe((WriteMode.Strong, false, 3));
        var operations = new List<string>();
        foreach (var operation in request)
            operations.Add(
                $"{operation.Kind} {Convert.ToHexString(operation.Key)} {Encoding.UTF8.GetString(operation.Value)} {operation.ExpiryMs} "
                + $"{operation.Condition.Kind}");
        operations.ShouldBe(["Put 7B617D31 x 120000 IfAbsent", "Put FF \u00e9 0 IfVersion", "Delete 7B617D32  0 None"]);
    }

    [Test]
    public async Task What_a_scan_prints_can_be_put()
    {
        await using var node = new ScriptedNode();
        await CtlRun.AtAsync(node, "put", "k", "v");
        var record = (await CtlRun.AtAsync(node, "scan", "--json")).Document;
        (await RunAsync(node, $"{{\"op\":\"put\",\"key\":{record.GetProperty("key")},\"value\":{record.GetProperty("value")}}}")).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}\nrubbish", "line 2: expected an object such as")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\",\"if_absent\":\"true\"}",
        "line 1: \"if_absent\" must be true: leave it out for no condition, or use \"if_present\":true; nothing was sent")]
    [TestCase("{\"op\":1}", "line 1: \"op\" must be a string")]
    [TestCase("[7]", "but found '7'; nothing was sent")]
    [TestCase("{\"key\":\"k\"}", "line 1: \"op\" is missing")]
    [TestCase("{\"op\":\"get\",\"key\":\"k\"}", "line 1: \"op\" must be \"put\", \"delete\", \"add\", \"check\", \"expire\" or \"persist\"")]
    [TestCase("\n\n{\"op\":\"put\",\"key\":\"k\"}", "line 3: \"value\" is missing")]
    [TestCase("{\"op\":\"put\",\"key\":\"\",\"value\":\"\"}", "line 1: a key has 1 to 4096 bytes")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\",\"tll\":\"5s\"}", "line 1: unknown field \"tll\"")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\",\"ttl\":5}", "line 1: \"ttl\" must be a string")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":7}", "line 1: \"value\" must be a string, {\"utf8\":\"...\"} or {\"base64\":\"...\"}")]
    [TestCase("{\"op\":\"delete\",\"key\":\"k\",\"value\":\"v\"}", "line 1: a delete has neither")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"key\":\"l\",\"value\":\"v\"}", "line 1: a field appears twice")]
    [TestCase("{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\",\"if_absent\":true,\"if_version\":\"1.1\"}", "cannot be used together")]
    public async Task An_invalid_line_is_named_and_nothing_is_sent(string input, string message)
    {
        await using var node = new ScriptedNode();
        var run = await RunAsync(node, input);
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain(message);
        run.Out.ShouldBeEmpty();
        node.Received.ShouldBeEmpty();
    }

    [Test]
    public async Task More_than_a_batch_holds_is_refused_with_what_to_do()
    {
        await using var node = new ScriptedNode();
        var run = await RunAsync(node, string.Concat(Enumerable.Repeat("{\"op\":\"delete\",\"key\":\"k\"}\n", 1_001)));
        run.Code.ShouldBe(ExitCode.Refused);
        run.Document.GetProperty("error").GetString().ShouldBe("too_large");
        run.Document.GetProperty("advice").GetString()!.ShouldContain("split");
        node.Received.ShouldBeEmpty();
        (await RunAsync(node, "")).ShouldSatisfyAllConditions(empty => empty.Code.ShouldBe(ExitCode.Done), empty => empty.Out.ShouldBeEmpty());
    }

    [Test]
    public async Task Parts_that_end_differently_give_10()
    {
        await using var node = new ScriptedNode();
        WriteResult applied = Samples.StrongWrite;
        var unknown = new WriteResult
        {
            Outcome = Outcome.Unknown,
            Error = KvError.DeadlineExceeded,
            Message = "no verdict",
            Partition = 9,
            Missing = [new MissingNode(2, "no_answer")],
        };
        WriteResult[] answers = [applied, unknown];
        node.On(FrameType.Write, _ => ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, WriteMode.Strong, answers)));
        const string two = "{\"op\":\"delete\",\"key\":\"a\"}\n{\"op\":\"delete\",\"key\":\"b\"}";
        var run = await RunAsync(node, two, "--per-partition");
        run.Code.ShouldBe(ExitCode.Partial);
        run.Documents[1].GetProperty("outcome").GetString().ShouldBe("unknown");
        run.Documents[1].GetProperty("missing")[0].GetProperty("reason").GetString().ShouldBe("no_answer");
        WriteRequestView.Decode(node.Only(FrameType.Write)).PerPartition.ShouldBeTrue();
        answers = [unknown, unknown];
        (await RunAsync(node, two, "--per-partition")).Code.ShouldBe(ExitCode.OutcomeUnknown);
    }

    /// <summary>A script can treat errors alike, whichever command meets them.</summary>
    [Test]
    public async Task An_error_says_the_same_of_a_put_and_of_a_batch()
    {
        const string operation = "{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}";
        await using var node = new ScriptedNode()
            .Refuse(FrameType.Write, ErrorReply.Refusal(KvError.NoQuorum, "1 of 3", isWrite: true) with { Missing = [new MissingNode(2, "down")] });
        (await RunAsync(node, operation)).Out.ShouldBe((await CtlRun.AtAsync(node, "put", "k", "v", "--json")).Out);
        string[] nowhere = ["--json", "--endpoints", "127.0.0.1:1"];
        (await CtlRun.OfAsync(["batch", "-", .. nowhere], [], Encoding.UTF8.GetBytes(operation)))
            .Out.ShouldBe((await CtlRun.OfAsync(["put", "k", "v", .. nowhere])).Out);
    }

    [Test]
    public async Task A_batch_that_is_refused_is_refused_for_each_operation()
    {
        await using var node = new ScriptedNode().Refuse(
            FrameType.Write, new ErrorReply { Code = KvError.InvalidRequest, Message = "several partitions", Outcome = Outcome.NotApplied });
        var run = await RunAsync(node, "{\"op\":\"delete\",\"key\":\"a\"}\n{\"op\":\"delete\",\"key\":\"b\"}");
        run.Code.ShouldBe(ExitCode.Refused);
        run.Documents.Select(d => (d.GetProperty("key").GetProperty("utf8").GetString(), d.GetProperty("outcome").GetString()))
            .ShouldBe([("a", "not_applied"), ("b", "not_applied")]);
    }

    private static Task<CtlRun> RunAsync(ScriptedNode node, string input, params string[] options) =>
        CtlRun.OfAsync(["--endpoints", node.Address, "--timeout", "30s", "batch", "-", .. options], [], Encoding.UTF8.GetBytes(input));
}
