using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>A value goes through `put` and `get` as it was given, or is refused.</summary>
[Parallelizable]
internal sealed class ExactValueTests
{
    [TestCase("k @notes", "'kvctl put KEY - < FILE'")]
    [TestCase("k @notes --yes", "--value TEXT")]
    [TestCase("-- k @", "begins with @")]
    [TestCase("k -", "which is empty")]
    [TestCase("k - --value-base64", "--yes to store an empty value")]
    public async Task An_ambiguous_value_is_refused(string line, string advice)
    {
        await using var node = new ScriptedNode();
        var run = await CtlRun.AtAsync(node, ["put", .. line.Split(' ')]);
        (run.Code, node.Received.Count).ShouldBe((ExitCode.Usage, 0));
        run.Error.ShouldContain(advice);
        run.Error.ShouldNotContain("notes");
    }

    [TestCase("k a@b", "", "a@b")]
    [TestCase("k --value @notes", "", "@notes")]
    [TestCase("k -", "@notes", "@notes")]
    [TestCase("k -", "\n", "\n")]
    [TestCase("k --value=-", "", "-")]
    [TestCase("k ", "", "")]
    [TestCase("k - --yes", "", "")]
    public async Task A_clear_value_is_stored(string line, string input, string stored)
    {
        foreach (var answer in (string?[])[input, .. input == "" ? [null] : (string?[])[]])
        {
            await using var node = new ScriptedNode();
            var run = await CtlRun.AnsweringAsync(answer, ["put", .. line.Split(' '), "--endpoints", node.Address], []);
            (run.Code, run.Error == "").ShouldBe((ExitCode.Done, !line.Contains("--yes")), run.Error);
            (await CtlRun.AtAsync(node, "get", "k", "--raw")).Out.ShouldBe(stored);
        }
    }

    [TestCase("80", "\n", "\n")]
    [TestCase("", "\n", "\n")]
    [TestCase("80\n", "", "")]
    [TestCase("a\nb", "", "\n")]
    [TestCase("\u0001\u0002", "", "\n")]
    [TestCase("\u00ff", "", "\n")]
    public async Task Get_ends_only_one_line_of_text_and_never_in_a_file(string latin1, string inPipe, string inList)
    {
        await using var node = new ScriptedNode();
        var base64 = Convert.ToBase64String(Encoding.Latin1.GetBytes(latin1));
        await CtlRun.AtAsync(node, "put", "k", "--value-base64", base64);
        (await GetAsync(isFile: false, "k")).ShouldBe(latin1 + inPipe);
        (await GetAsync(isFile: true, "k")).ShouldBe(latin1);
        (await GetAsync(isFile: true, "k", "k")).ShouldBe(latin1 + inList + latin1 + inList);

        async Task<string> GetAsync(bool isFile, params string[] keys)
        {
            using var output = new MemoryStream();
            var streams = new CtlStreams
            {
                Out = output,
                Error = TextWriter.Null,
                OpenInput = () => Stream.Null,
                Environment = _ => null,
                StatusOf = _ => new DescriptorStatus("1:1", 0, isFile),
            };
            await CtlMain.RunAsync(["get", .. keys, "--endpoints", node.Address, "--timeout", "30s"], streams, default);
            return Encoding.Latin1.GetString(output.ToArray());
        }
    }

    [Test]
    public async Task Clear_text_does_not_replace_ciphertext_by_mistake()
    {
        await using var kvctl = new SimGateway { Answer = "" };
        string[] encrypt = ["put", "k", "--value", AgeFileTests.Armor];
        await kvctl.RunAsync(encrypt);
        var refused = await kvctl.RunAsync("put", "k", "hunter2");
        refused.Code.ShouldBe(ExitCode.Usage);
        refused.Error.ShouldContain("the stored value of 'k' is encrypted");
        (await kvctl.RunAsync("get", "k", "--raw", "--quorum")).Out.ShouldBe(AgeFileTests.Armor);

        foreach (var words in (string[][])[encrypt, ["put", "k", "clear", "--yes"], ["put", "k", "again"], encrypt])
            (await kvctl.RunAsync(isTerminal: true, words)).Code.ShouldBe(ExitCode.Done);
        kvctl.Variables["KVCTL_MANUAL"] = "false";
        (await kvctl.RunAsync("put", "k", "a program's")).Code.ShouldBe(ExitCode.Done);
    }

    [TestCase("sync - s/")]
    [TestCase("import - --format env --prefix s/")]
    [TestCase("copy other/ s/ --overwrite")]
    public async Task Nor_does_it_in_a_command_with_many_keys(string line)
    {
        await using var scene = History.UndoScene.Manual();
        scene.Put("other/A", "clear");
        scene.Put("s/A", AgeFileTests.Armor);
        scene.Gateway.Piped = "A=clear";
        var refused = await scene.RunAsync(line.Split(' '));
        (refused.Code, scene.ValueOf("s/A")).ShouldBe((ExitCode.Usage, AgeFileTests.Armor));
        refused.Error.ShouldContain("'s/A' is encrypted");

        scene.Put("s/A", "plain");
        (await scene.Gateway.RunAsync(isTerminal: true, line.Split(' '))).Code.ShouldBe(ExitCode.Done);
        scene.Put("s/A", AgeFileTests.Armor);
        (await scene.RunAsync([.. line.Split(' '), "--yes"])).Code.ShouldBe(ExitCode.Done);
    }

    [Test]
    public void A_regular_file_is_told_from_a_device()
    {
        using var file = File.OpenHandle(typeof(ExactValueTests).Assembly.Location);
        using var device = File.OpenHandle("/dev/null");
        DescriptorStatus.Of((int)file.DangerousGetHandle())!.IsRegularFile.ShouldBeTrue();
        DescriptorStatus.Of((int)device.DangerousGetHandle())!.IsRegularFile.ShouldBeFalse();
    }
}
