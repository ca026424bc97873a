using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>`get --default`, and `--quiet` of the writing commands.</summary>
internal sealed class ScriptOptionTests
{
    [Test]
    public async Task A_default_stands_in_only_for_a_missing_key()
    {
        await using var node = ScriptedNode.Whole();
        await CtlRun.AtAsync(node, "put", "empty", "");
        var run = await CtlRun.AtAsync(node, "get", "empty", "missing", "--default", "-1");
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, "\n-1\n", ""));

        node.Refuse(FrameType.Get, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: false));
        run = await CtlRun.AtAsync(node, "get", "missing", "--default", "-1");
        (run.Code, run.Out).ShouldBe((ExitCode.Unauthorized, ""));
    }

    [TestCase("put k v", "")]
    [TestCase("delete k", "")]
    [TestCase("batch -", """{"op":"put","key":"k","value":"v"}""")]
    [TestCase("import - --format env", "k=v")]
    public async Task A_quiet_write_prints_only_errors(string line, string input)
    {
        await using var node = ScriptedNode.Whole();
        var run = await RunAsync();
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, "", ""));
        node.Received.ShouldContain(request => request.Type == FrameType.Write);

        node.Refuse(FrameType.Write, ErrorReply.Refusal(KvError.Unauthorized, "the token may only read", isWrite: true));
        run = await RunAsync();
        (run.Code, run.Out).ShouldBe((ExitCode.Unauthorized, ""));
        run.Error.ShouldContain("the token may only read");

        Task<CtlRun> RunAsync() =>
            CtlRun.OfAsync([.. line.Split(' '), "-q", "--endpoints", node.Address, "--timeout", "30s"], [], System.Text.Encoding.UTF8.GetBytes(input));
    }
}
