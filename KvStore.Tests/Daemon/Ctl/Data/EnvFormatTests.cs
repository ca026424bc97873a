using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>`import --format env` and `export --format env`.</summary>
internal sealed class EnvFormatTests
{
    private const string Typed =
        "# shop\nPORT=8080\n\nexport NAME = 'Café \"$x\"'\nKEY=\"one\ntwo\"\nEMPTY=\nPORT=8080";
    private const string Exported = "EMPTY=\nKEY='one\ntwo'\nNAME='Café \"$x\"'\nPORT=8080\n";

    [TestCase(Typed, "utf-8", false)]
    [TestCase(Typed, "utf-8", true)]
    [TestCase(Typed, "utf-16", true)]
    [TestCase(Exported, "utf-8", false)]
    public async Task A_file_is_exported_as_it_was_meant(string text, string encodingName, bool isFromWindows)
    {
        await using var node = ScriptedNode.Whole();
        var encoding = Encoding.GetEncoding(encodingName);
        var run = await ImportAsync(node, encoding.GetBytes(isFromWindows ? $"\ufeff{text.Replace("\n", "\r\n")}" : text));
        (run.Code, run.Out, run.Error).ShouldBe((ExitCode.Done, "Records written: 4.\n", ""));
        (await CtlRun.AtAsync(node, "get", "env/NAME")).Out.ShouldBe("Café \"$x\"\n");
        (await CtlRun.AtAsync(node, "export", "env/", "--format", "env", "--local")).Out.ShouldBe(Exported);
    }

    [TestCase("secret", "line 3: expected NAME=VALUE")]
    [TestCase("db.password=secret", "line 3: the name before = must")]
    [TestCase("=secret", "line 3: the name before = must")]
    [TestCase("B=\"secret\nC=1", "line 3: B: a quote is never closed")]
    [TestCase("B=\"{\"a\": \"secret\"}\"", "line 3: B: text follows the closing quote")]
    [TestCase(@"B=C:\secret", "line 3: B: systemd drops a backslash")]
    [TestCase("B=secret é", "line 3: it is not UTF-8 text")]
    [TestCase("B=secret\0", "line 3: it is not UTF-8 text")]
    public async Task A_doubtful_line_writes_nothing_and_its_value_is_not_shown(string line, string message)
    {
        await using var node = ScriptedNode.Whole();
        var run = await ImportAsync(node, Encoding.Latin1.GetBytes($"A='1\n2'\n{line}\n"));
        run.Code.ShouldBe(ExitCode.Unclassified);
        run.Error.ShouldContain(message);
        run.Error.ShouldNotContain("secret");
        node.Received.ShouldNotContain(request => request.Type == FrameType.Write);
    }

    [TestCase("env/", "env/db/url", "eA==", "key 'env/db/url': what follows the prefix is no variable name")]
    [TestCase("env", "env/B", "eA==", "end the prefix with /")]
    [TestCase("env/", "env/B", "eAB4", "its value has a NUL byte")]
    [TestCase("env/", "env/B", "/w==", "its value is not UTF-8 text")]
    public async Task An_export_that_would_be_incomplete_prints_nothing(string prefix, string key, string base64, string message)
    {
        await using var node = ScriptedNode.Whole();
        await CtlRun.AtAsync(node, "put", "env/A", "1");
        await CtlRun.AtAsync(node, "put", key, base64, "--value-base64");
        var run = await CtlRun.AtAsync(node, "export", prefix, "--format", "env", "--local");
        (run.Code, run.Out).ShouldBe((ExitCode.Refused, ""));
        run.Error.ShouldContain(message);
    }

    [Test]
    public async Task An_export_of_a_mistyped_prefix_says_so()
    {
        await using var node = ScriptedNode.Whole();
        (await CtlRun.AtAsync(node, "export", "evn/", "--format", "env", "--local")).Error.ShouldContain("no key begins with 'evn/'");
    }

    private static Task<CtlRun> ImportAsync(ScriptedNode node, byte[] input) =>
        CtlRun.OfAsync(["import", "-", "--format", "env", "--prefix", "env/", "--endpoints", node.Address, "--timeout", "30s"], [], input);
}
