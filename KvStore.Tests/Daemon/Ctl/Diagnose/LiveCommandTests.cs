using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>top, check and doctor against a node that answers as told.</summary>
internal sealed class LiveCommandTests
{
    [Test]
    [Slow]
    public async Task Top_prints_the_rates_since_the_last_answer()
    {
        using var interrupt = new CancellationTokenSource();
        await using var node = ScriptedNode.Whole();
        var asked = 0u;
        node.On(FrameType.Status, _ =>
        {
            var seconds = Interlocked.Increment(ref asked);
            if (seconds > 9) interrupt.Cancel();
            return ScriptedReply.Of(FrameType.StatusReply, HealthSamples.Busy((seconds + 2) / 3).Members[0].Status!.Encode);
        });
        var run = await CtlRun.OfAsync(["top", "--json", "--endpoints", node.Address], [], interrupted: interrupt.Token);
        run.Code.ShouldBe(ExitCode.Interrupted, run.Error);
        run.Documents[0].GetProperty("schema").GetString().ShouldBe("kvd.top/1");
        run.Documents[0].GetProperty("nodes")[0].GetProperty("reads_per_second").GetDouble().ShouldBe(1_200);
    }

    [TestCase("check --nonsense", "")]
    [TestCase("check --endpoints x", "")]
    [TestCase("check", "KVD UNKNOWN: no cluster yet\n")]
    public async Task Check_never_says_critical_for_a_mistake_of_its_user(string line, string expected)
    {
        await using var node = new ScriptedNode().Refuse(FrameType.Topology, new ErrorReply { Code = KvError.NotInitialized, Message = "no cluster yet" });
        var run = await CtlRun.OfAsync(line.Split(' '), new() { ["KVCTL_ENDPOINTS"] = node.Address });
        run.Code.ShouldBe(3);
        run.Out.ShouldBe(expected);
    }

    [Test]
    public async Task Check_says_critical_when_no_node_responds()
    {
        var run = await CtlRun.OfAsync("check", "--endpoints", "127.0.0.1:1");
        run.Code.ShouldBe(2);
        run.Out.ShouldStartWith("KVD CRITICAL: ");
    }

    [Test]
    public async Task Doctor_prints_its_findings_and_ends_with_10()
    {
        await using var node = ScriptedNode.Whole()
            .On(FrameType.Status, _ => ScriptedReply.Of(FrameType.StatusReply, HealthSamples.Neglected.Members[2].Status!.Encode));
        var run = await CtlRun.AtAsync(node, "doctor", "--json");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Document.GetProperty("findings").EnumerateArray().ShouldContain(finding => finding.GetProperty("what").GetString()!.Contains("700.0 MiB"));
    }
}
