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
        (await CtlRun.AtAsync(node, "delete", "--prefix", "tmp/")).Out.ShouldStartWith("Records deleted: 2.\nTo undo");
        ScanRequest.Decode(node.Only(FrameType.Scan)).Consistency.ShouldBe(ReadConsistency.Quorum);
        (await CtlRun.AtAsync(node, "scan", "--keys-only")).Out.ShouldBe("b\ntmp\ntmp0\n");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "dG1w", "--key-base64", "--json", "--yes"))
            .Document.GetProperty("deleted").GetString().ShouldBe("2");
    }

    [Test]
    public async Task Counting_and_deleting_go_through_all_pages()
    {
        await using var node = ScriptedNode.Whole();
        var lines = string.Concat(Enumerable.Range(0, 10_001).Select(i => $"{{\"key\":\"k{i}\",\"value\":\"\"}}"));
        await CtlRun.OfAsync(["import", "-", "--endpoints", node.Address, "--timeout", "30s"], [], System.Text.Encoding.UTF8.GetBytes(lines));
        (await CtlRun.AtAsync(node, "scan", "k", "--count")).Out.ShouldBe("10001\n");
        (await CtlRun.AtAsync(node, "scan", "--count", "--limit", "7", "--json")).Document.GetProperty("records").GetString().ShouldBe("7");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "k", "--yes")).Out.ShouldBe("Records deleted: 10,001.\n");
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
        var run = await CtlRun.AtAsync(node, "delete", "--prefix", "k", "--yes");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Error.ShouldContain("repeat the command");
    }

    [Test]
    public async Task A_star_gets_a_hint()
    {
        await using var node = await FilledAsync("tmp/a");
        (await CtlRun.AtAsync(node, "delete", "--prefix", "tmp/*")).Error.ShouldContain("Leave out the *");
    }

    [TestCase("tmp/*", "tmp/a", ExitCode.Usage)]
    [TestCase("tmp/", "tmp/a", ExitCode.Usage)]
    [TestCase("tmp/", "tmp/ tmp/a", ExitCode.Done)]
    [TestCase("tmp/*", "tmp/* tmp/a", ExitCode.Done)]
    [TestCase("tmp/", "other", ExitCode.Done)]
    [TestCase("tmp", "tmp/a", ExitCode.Done)]
    public async Task A_folder_or_a_pattern_in_place_of_a_key_is_refused(string key, string keys, int code)
    {
        await using var node = await FilledAsync(keys.Split(' '));
        foreach (var options in (string[][])[[], ["--yes"]])
        {
            var run = await CtlRun.AnsweringAsync("", ["delete", key, "--endpoints", node.Address, .. options], []);
            var isRefused = code == ExitCode.Usage && options is [];
            run.Code.ShouldBe(isRefused ? ExitCode.Usage : ExitCode.Done);
            run.Error.Contains("use --prefix", StringComparison.Ordinal).ShouldBe(isRefused);
        }
    }

    [TestCase("user/4", "user/4/name user/42/name", "also covers 'user/42/name'")]
    [TestCase("user/4", "user/42/name", "also covers 'user/42/name'")]
    [TestCase("user:4", "user:4 user:4:name user:4a", "also covers 'user:4a'")]
    [TestCase("shop", "shop-eu/a shop/a", "also covers 'shop-eu/a'")]
    [TestCase("log/2026-1", "log/2026-1-5 log/2026-10-5", "also covers 'log/2026-1-5'")]
    [TestCase("shop", "shop/a shop_old", "also covers 'shop_old'")]
    [TestCase("{shop}", "{shop}/a {shop}2/a", "also covers '{shop}2/a'")]
    [TestCase("user/*/name", "user/4/name", "takes no wildcards")]
    [TestCase("shop//", "shop/test/a", "has an empty part")]
    public async Task A_prefix_that_covers_other_keys_than_meant_is_refused(string prefix, string keys, string cause)
    {
        await using var node = await FilledAsync(keys.Split(' '));
        string[] words = ["delete", "--prefix", prefix, "--endpoints", node.Address];
        foreach (var answer in (string?[])[null, "yes\n"])
        {
            var run = await CtlRun.AnsweringAsync(answer, words, []);
            run.Code.ShouldBe(ExitCode.Usage);
            run.Error.ShouldContain(cause);
        }

        (await CtlRun.AtAsync(node, "scan", "--keys-only")).Out.ShouldBe(keys.Replace(' ', '\n') + "\n");
        (await CtlRun.AnsweringAsync(null, [.. words, "--yes"], [])).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase("user/4", "user/4 user/4/name", null)]
    [TestCase("user/4", "user/4/name", "")]
    [TestCase("session", "session:1 session:2", null)]
    [TestCase("bench", "bench-01 bench-02", null)]
    [TestCase("{shop}", "{shop}.lock {shop}/a", null)]
    [TestCase("{etcd}", "{etcd}a/b", null)]
    [TestCase("glob/*/", "glob/*/a.txt", "")]
    [TestCase("a//", "a//b", null)]
    [TestCase("log/2026-01", "log/2026-01-05", null)]
    public async Task A_prefix_without_a_neighbour_is_deleted_without_a_word(string prefix, string keys, string? answer)
    {
        await using var node = await FilledAsync([.. keys.Split(' '), "user/5"]);
        var run = await CtlRun.AnsweringAsync(answer, ["delete", "--prefix", prefix, "--endpoints", node.Address], []);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.ShouldNotContain("the prefix");
        (await CtlRun.AtAsync(node, "scan", "--keys-only")).Out.ShouldBe("user/5\n");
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
        var node = ScriptedNode.WithHistory();
        foreach (var key in keys) (await CtlRun.AtAsync(node, "put", key, "v")).Code.ShouldBe(ExitCode.Done);
        return node;
    }
}
