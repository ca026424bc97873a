using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`add`, `--if-present` and `--print-old`, alone and in batches.</summary>
[TestFixture]
internal sealed class CounterCommandTests
{
    [TestCase("add k", "Add k 1 0 None")]
    [TestCase("add k -5", "Add k -5 0 None")]
    [TestCase("add k +5 --strong --ttl 2s", "Add k 5 2000 None")]
    [TestCase("add --if-present k -9223372036854775808", "Add k -9223372036854775808 0 IfPresent")]
    [TestCase("add -- -k -1", "Add -k -1 0 None")]
    public async Task An_add_is_strong_and_prints_only_the_sum(string line, string sent)
    {
        await using var node = Answering(Samples.StrongWrite with { Sum = -7 });
        var run = await RunAsync(node, line);
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, "-7\n", ""));
        Sent(node).ShouldBe([sent]);
    }

    [TestCase("add k 1.5", "'1.5' is not a 64-bit integer")]
    [TestCase("add k -1,000", "'-1,000' is not a 64-bit integer")]
    [TestCase("add k 9223372036854775808", "is not a 64-bit integer")]
    [TestCase("add k --min 5 --max -5", "--min is above --max")]
    [TestCase("add k --min 0.5", "'0.5' is not a 64-bit integer")]
    [TestCase("add k --request-id 00000000-0000-0000-0000-000000000000", "is not a UUID, or TIME:NAME")]
    [TestCase("batch -", "only an add has \"min\" or \"max\"", "{'op':'put','key':'k','value':'1','min':0}")]
    [TestCase("add k --tl", "unknown option '--tl'")]
    [TestCase("put k v --if-present --if-absent", "cannot be used together")]
    [TestCase("put k v --print-old --fast", "leave out --fast")]
    [TestCase("delete k --if-present --fast", "leave out --fast")]
    [TestCase("delete --prefix k --print-old", "cannot be used together")]
    [TestCase("delete --prefix k --if-present", "cannot be used together")]
    [TestCase("batch - --fast", "leave out --fast", "{'op':'add','key':'k'}")]
    [TestCase("batch -", "line 1: a check needs", "{'op':'check','key':'k'}")]
    [TestCase("batch -", "\"if_absent\" must be true: leave it out", "{'op':'delete','key':'k','if_absent':false}")]
    [TestCase("batch -", "or use \"if_absent\":true", "{'op':'put','key':'k','value':'v','if_present':false}")]
    [TestCase("batch -", "line 1: a check has neither", "{'op':'check','key':'k','value':'v'}")]
    [TestCase("batch -", "of an add must be a 64-bit integer such as 5 or -1, not 0.5", "{'op':'add','key':'k','value':0.5}")]
    [TestCase("batch -", "of an add must be", "{'op':'add','key':'k','value':null}")]
    [TestCase("batch -", "\"if_present\" and \"if_absent\" cannot", "{'op':'add','key':'k','if_present':true,'if_absent':true}")]
    public async Task Bad_input_sends_nothing(string line, string message, string input = "")
    {
        await using var node = new ScriptedNode();
        var run = await RunAsync(node, line, input);
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain(message);
        node.Received.ShouldBeEmpty();
    }

    [Test]
    public async Task A_value_that_is_no_number_and_a_lease_that_is_gone_are_status_4([Values(KvError.NotANumber, KvError.LeaseGone)] KvError error)
    {
        await using var node = new ScriptedNode().Refuse(FrameType.Write, ErrorReply.Refusal(error, "refused", isWrite: true));
        (await RunAsync(node, "add k")).Code.ShouldBe(4);
    }

    [Test]
    public async Task A_failed_batch_names_the_operation_that_has_failed()
    {
        await using var node =
            new ScriptedNode().Refuse(FrameType.Write, ErrorReply.Refusal(KvError.NotANumber, "no number", isWrite: true) with { Operation = 1 });
        var run = await RunAsync(node, "batch -", "{'op':'add','key':'a'} {'op':'add','key':'b'}");
        run.Documents.Select(document => document.GetProperty("message").GetString()).ShouldBe(["operation 2 has failed: no number", "no number"]);
    }

    [TestCase("put k v --if-present --print-old", false, "a\u001b\nb", "Put k 0 0 IfPresent old")]
    [TestCase("delete k --print-old", true, "a\\x1b\nb\n", "Delete k 0 0 None old")]
    public async Task The_old_value_prints_as_get_prints_it(string line, bool isTerminal, string printed, string sent)
    {
        await using var node = Answering(Samples.StrongWrite with { Previous = "a\u001b\nb"u8.ToArray() });
        (await RunAsync(node, line, isTerminal: isTerminal)).Out.ShouldBe(printed);
        Sent(node).ShouldBe([sent]);
    }

    [Test]
    public async Task An_empty_old_value_differs_from_none()
    {
        await using var empty = Answering(Samples.StrongWrite with { Previous = ReadOnlyMemory<byte>.Empty });
        (await RunAsync(empty, "put k v --print-old")).Out.ShouldBe("\n");
        await using var absent = Answering(Samples.StrongWrite);
        var run = await RunAsync(absent, "put k v --print-old");
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, "", "kvctl: k: there was no old value\n"));
        (await RunAsync(absent, "put k v --print-old --json")).Out.ShouldContain("\"previous\":null");
    }

    [TestCase("batch -", "Check a 0 0 IfAbsent|Add b -2 1000 None old|Add c 9007199254740993 0 None|Delete d 0 0 IfPresent")]
    [TestCase(
        "batch - --if-present --print-old",
        "Check a 0 0 IfAbsent old|Add b -2 1000 IfPresent old|Add c 9007199254740993 0 IfPresent old|Delete d 0 0 IfPresent old")]
    public async Task The_flags_of_a_batch_apply_to_each_operation(string line, string sent)
    {
        await using var node = new ScriptedNode();
        var run = await RunAsync(
            node, line,
            """
            {'op':'check','key':'a','if_absent':true}
            {'value':-2,'op':'add','key':'b','ttl':'1s','print_old':true}
            {'op':'add','key':'c','value':'9007199254740993','print_old':false}
            {'op':'delete','key':'d','if_present':true}
            """);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        Sent(node).ShouldBe(sent.Split('|'));
    }

    private static ScriptedNode Answering(WriteResult result) =>
        new ScriptedNode().On(FrameType.Write, _ => ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, WriteMode.Strong, [result])));

    private static List<string> Sent(ScriptedNode node)
    {
        var request = WriteRequestView.Decode(node.Only(FrameType.Write));
        request.Mode.ShouldBe(WriteMode.Strong);
        var operations = new List<string>();
        foreach (var one in request)
        {
            operations.Add(
                $"{one.Kind} {Encoding.UTF8.GetString(one.Key)} {(one.Kind == WriteKind.Add ? one.Number : 0)} {one.ExpiryMs} {one.Condition.Kind}"
                + (one.ReturnsPrevious ? " old" : ""));
        }

        return operations;
    }

    /// <summary>Writes are fast by default here, which none of these may be.</summary>
    private static Task<CtlRun> RunAsync(ScriptedNode node, string line, string input = "", bool isTerminal = false) => CtlRun.OfAsync(
        ["--endpoints", node.Address, "--timeout", "30s", .. line.Split(' ')], new() { ["KVCTL_CONSISTENCY"] = "fast" },
        Encoding.UTF8.GetBytes(input.Replace('\'', '"')), outIsTerminal: isTerminal);
}
