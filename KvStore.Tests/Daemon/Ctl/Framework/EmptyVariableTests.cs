using KvStore.Daemon.Ctl;
using KvStore.Daemon.Input;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>Command lines in which a shell variable was not set.</summary>
internal sealed class EmptyVariableTests
{
    [TestCase("delete --prefix --quiet", "--prefix=VALUE")]
    [TestCase("delete --prefix -q", "'-q' is an option")]
    [TestCase("delete --prefix --consistency=fast", "'--consistency' is an option")]
    [TestCase("import - --prefix --if-absent", "--prefix=VALUE")]
    [TestCase("scan --end --json", "--end=VALUE")]
    [TestCase("exec --env --restart-on-change -- true", "--env=VALUE")]
    [TestCase("cluster replace ", "NODE is empty")]
    [TestCase("cluster replace  --plan", "NODE is empty")]
    [TestCase("token revoke  --if-present", "NAME is empty")]
    public async Task A_missing_word_is_refused_before_any_request(string line, string message)
    {
        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.AtAsync(node, line.Split(' '));
        (run.Code, node.Received.Count).ShouldBe((ExitCode.Usage, 0));
        run.Error.ShouldContain(message);
    }

    [TestCase("--endpoints")]
    [TestCase("--token-file")]
    public void An_empty_option_names_no_cluster(string option)
    {
        var tree = new CommandTree();
        var parse = tree.Parse(["get", "k", option, ""]);
        Should.Throw<UsageException>(() => tree.Global.Read(parse, _ => null, isForOwnNode: false))
            .Message.ShouldStartWith(option);
    }

    [TestCase("version", "", null)]
    [TestCase("put k v --endpoints NODE", "", null)]
    [TestCase("put k v", "NODE", null)]
    [TestCase("delete --prefix k/", "NODE", "")]
    public async Task An_empty_variable_that_decides_nothing_passes(string line, string endpoints, string? answer)
    {
        await using var node = ScriptedNode.Whole();
        var run = await CtlRun.AnsweringAsync(
            answer, WithNode(line).Split(' '),
            new() { ["KVCTL_ENDPOINTS"] = WithNode(endpoints), ["KVCTL_TOKEN_FILE"] = "" });
        (run.Code, run.Error).ShouldBe((ExitCode.Done, ""));

        string WithNode(string text) => text.Replace("NODE", node.Address, StringComparison.Ordinal);
    }

    [Test]
    public async Task A_value_may_still_look_like_an_option()
    {
        await using var node = ScriptedNode.Whole();
        await CtlRun.AtAsync(node, "put", "--value", "--quiet", "--", "--quiet/a");
        (await CtlRun.AtAsync(node, "scan", "--start", "--p")).Out.ShouldBe("--quiet/a\t--quiet\n");
        (await CtlRun.AtAsync(node, "get", "k", "--default", "--quorum")).Out.ShouldBe("--quorum\n");
        (await CtlRun.AtAsync(node, "delete", "--prefix=--quiet", "--yes")).Out.ShouldBe("Records deleted: 1.\n");
    }

    [Test]
    public async Task An_empty_prefix_of_an_import_is_refused([Values(null, "y\n")] string? answer)
    {
        await using var node = ScriptedNode.Whole();
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, """{"key":"a","value":"1"}""");
        var run =
            await CtlRun.AnsweringAsync(answer, ["import", file, "--prefix", "", "--endpoints", node.Address], []);
        File.Delete(file);
        run.Error.ShouldContain("--prefix is empty");
        run.Code.ShouldBe(ExitCode.Usage);
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBeEmpty();
    }
}
