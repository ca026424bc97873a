using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>Deleting, counting and listing the keys with a prefix.</summary>
internal sealed class PrefixTests
{
    [Test]
    public async Task A_prefix_deletes_its_keys_and_no_others()
    {
        await using var node = await FilledAsync("b", "tmp", "tmp/a b", "tmp/c\nb", "tmp0");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "tmp/")).Out.ShouldBe("Records deleted: 2.\n");
        ScanRequest.Decode(node.Only(FrameType.Scan)).Consistency.ShouldBe(ReadConsistency.Quorum);
        (await CtlRun.AtAsync(node, "scan", "--keys-only")).Out.ShouldBe("b\ntmp\ntmp0\n");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "dG1w", "--key-base64", "--json")).Document.GetProperty("deleted").GetString().ShouldBe("2");
    }

    [Test]
    public async Task Counting_and_deleting_go_through_all_pages()
    {
        await using var node = ScriptedNode.Whole();
        var lines = string.Concat(Enumerable.Range(0, 10_001).Select(i => $"{{\"key\":\"k{i}\",\"value\":\"\"}}"));
        await CtlRun.OfAsync(["import", "-", "--endpoints", node.Address, "--timeout", "30s"], [], System.Text.Encoding.UTF8.GetBytes(lines));
        (await CtlRun.AtAsync(node, "scan", "k", "--count")).Out.ShouldBe("10001\n");
        (await CtlRun.AtAsync(node, "scan", "--count", "--limit", "7", "--json")).Document.GetProperty("records").GetString().ShouldBe("7");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "k")).Out.ShouldBe("Records deleted: 10,001.\n");
        (await CtlRun.AtAsync(node, "scan", "--count")).Out.ShouldBe("0\n");
    }

    [Test]
    public async Task A_deletion_that_ends_half_way_says_so()
    {
        await using var node = await FilledAsync("ka", "kb", "kc");
        var writes = 0;
        node.On(FrameType.Write, _ => Interlocked.Increment(ref writes) == 1
            ? ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, Samples.StrongWrite))
            : ScriptedReply.Of(FrameType.Error, ErrorReply.Refusal(KvError.Unauthorized, "no", isWrite: true).Encode));
        var run = await CtlRun.AtAsync(node, "delete", "--prefix", "k");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Error.ShouldContain("repeat the command");
    }

    [Test]
    public async Task A_star_gets_a_hint()
    {
        await using var node = await FilledAsync("tmp/a");
        (await CtlRun.AtAsync(node, "delete", "tmp/*")).Error.ShouldContain("use --prefix");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "tmp/*")).Error.ShouldContain("leave out the *");
    }

    [Test]
    public async Task Keys_for_xargs_end_with_NUL_and_none_contains_it()
    {
        await using var node = await FilledAsync("a b", "c\nd");
        (await CtlRun.AtAsync(node, "scan", "-0")).Out.ShouldBe("a b\0c\nd\0");
        await CtlRun.AtAsync(node, "put", "e\0f", "v");
        var run = await CtlRun.AtAsync(node, "scan", "--null");
        (run.Code, run.Out).ShouldBe((ExitCode.Unclassified, "a b\0c\nd\0"));
        run.Error.ShouldContain("the key e\\x00f contains the byte NUL");
    }

    private static async Task<ScriptedNode> FilledAsync(params string[] keys)
    {
        var node = ScriptedNode.Whole();
        foreach (var key in keys) (await CtlRun.AtAsync(node, "put", key, "v")).Code.ShouldBe(ExitCode.Done);
        return node;
    }
}
