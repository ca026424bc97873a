using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>What users and scripts pass stays what it is: on the command line, in files, and on a terminal.</summary>
internal sealed class TypedInputTests
{
    [TestCase("--end=")]
    [TestCase("--start:")]
    public async Task An_empty_value_does_not_take_the_next_word(string option)
    {
        await using var node = new ScriptedNode();
        await CtlRun.AtAsync(node, "put", "k", "v");
        (await CtlRun.AtAsync(node, "scan", option, "--keys-only")).Out.ShouldBe("k\n");
        var request = ScanRequest.Decode(node.Only(FrameType.Scan));
        (request.Start.Length, request.End.Length).ShouldBe((0, 0));
    }

    [Test]
    public async Task Other_words_may_contain_equals_signs_and_colons()
    {
        await using var node = new ScriptedNode();
        (await CtlRun.AtAsync(node, "put", "put:a=", "--json=false", "--ttl=7d", "--", "--strong=yes")).Out.ShouldStartWith("applied");
        WriteRequestView.Decode(node.Only(FrameType.Write)).First.ExpiryMs.ShouldBe(604_800_000UL);
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe("put:a=\t--strong=yes\n");
    }

    [Test]
    public async Task A_literal_value_is_only_a_value([Values("@daily", "@", "-", "-h", "--", "--json=1", "true", "", "-----BEGIN KEY-----\nabc")] string value)
    {
        foreach (var words in (string[][])[["k", "--", value], ["k", "--value", value], [$"--value={value}", "--", "k"]])
        {
            await using var node = new ScriptedNode();
            var run = await CtlRun.AtAsync(node, ["put", .. words]);
            run.Code.ShouldBe(ExitCode.Done, run.Error);
            (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe($"k\t{value}\n");
        }
    }

    /// <summary>This is how scripts store a value under a key that may begin with a dash.</summary>
    [Test]
    public async Task Dashes_before_the_key_leave_standard_input_as_the_value()
    {
        await using var node = new ScriptedNode();
        await CtlRun.OfAsync(["put", "--endpoints", node.Address, "--timeout", "30s", "--", "-k", "-"], [], "piped"u8.ToArray());
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe("-k\tpiped\n");
    }

    [TestCase("put", "k", "-----BEGIN PRIVATE KEY-----\nsecret\n")]
    [TestCase("version", "--json", "first line\nsecret")]
    [TestCase("scan", "--limit", "first line\nsecret")]
    public async Task A_message_repeats_only_the_beginning_of_a_long_word(string command, string first, string word)
    {
        var run = await CtlRun.OfAsync(command, first, word);
        run.Error.ShouldContain($"'{word.Split('\n')[0]}...'");
        run.Error.ShouldNotContain("secret");
        (await CtlRun.OfAsync(command, first, new string('-', 100_000))).Error.Length.ShouldBeLessThan(300);
    }

    [TestCase("get", "4096")]
    [TestCase("scan", "longer than the protocol allows")]
    public async Task A_huge_key_gets_a_short_refusal(string command, string cause)
    {
        await using var node = new ScriptedNode();
        var run = await CtlRun.AtAsync(node, command, new string('k', 100_000));
        run.Code.ShouldBe(ExitCode.Refused);
        run.Error.ShouldContain(cause);
        run.Error.Length.ShouldBeLessThan(300);
    }

    [Test]
    public async Task A_terminal_gets_no_control_characters_and_a_pipe_gets_the_bytes()
    {
        await using var node = new ScriptedNode();
        const string key = "e/\e]0;x\a\n", value = "a\tb\r\n\e[2J\r\u009b";
        await CtlRun.AtAsync(node, "put", key, value);
        (await OnTerminalAsync(node, "scan")).ShouldBe("e/\\x1b]0;x\\x07\\x0a\ta\\x09b\\x0d\\x0a\\x1b[2J\\x0d\\x9b\n");
        (await OnTerminalAsync(node, "get", key)).ShouldBe("a\tb\r\n\\x1b[2J\\x0d\\x9b\n");
        (await OnTerminalAsync(node, "scan", "--json")).TrimEnd('\n').ShouldNotContain(letter => char.IsControl(letter));
        (await OnTerminalAsync(node, "get", key, "--raw")).ShouldBe(value);
        (await CtlRun.AtAsync(node, "scan")).Out.ShouldBe($"{key}\t{value}\n");
    }

    [Test]
    public async Task Messages_and_the_log_show_control_characters_as_escapes()
    {
        (await CtlRun.OfAsync("batch", "@/no/\e[2J")).Error.ShouldContain("'/no/\\x1b[2J'");
        var token = new AccessToken("shop", AccessRole.Read) { Hash = new byte[32], Prefixes = ["a\n\e"u8.ToArray()] };
        TokenText.Rights(token).ShouldBe("read keys that begin with a\\x0a\\x1b");
    }

    [TestCase("import FILE", "{\"key\":\"k\",\"value\":\"v\"}")]
    [TestCase("batch @FILE", "\uFEFF[{\"op\":\"put\",\"key\":\"k\",\"value\":\"v\"}]\r\n")]
    public async Task A_file_is_read_while_it_is_locked(string line, string content)
    {
        await using var node = ScriptedNode.Whole();
        var path = Path.GetTempFileName();
        await File.WriteAllBytesAsync(path, Encoding.UTF8.GetBytes(content));
        await using var locked = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.None, bufferSize: 0, FileOptions.DeleteOnClose);
        var run = await CtlRun.AtAsync(node, line.Replace("FILE", path).Split(' '));
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        (await CtlRun.AtAsync(node, "get", "k")).Out.ShouldBe("v\n");
    }

    [TestCase('\0')]
    [TestCase('\n')]
    public async Task An_invitation_is_not_looked_for_without_end(char filling)
    {
        var run = await CtlRun.OfAsync(["cluster", "join"], [], Encoding.UTF8.GetBytes(new string(filling, 100_000)));
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldContain("standard input has more than 64 KiB");
    }

    [Test]
    public async Task Base64_that_is_too_long_is_not_stored_in_part()
    {
        var input = Encoding.UTF8.GetBytes("YWJj" + new string('\n', 1_000) + "YWJj");
        (await ValueSource.ReadValueAsync("-", base64: true, limit: 100, () => new MemoryStream(input), default)).Length.ShouldBeGreaterThan(100);
    }

    [Test]
    public async Task A_second_token_of_a_name_is_sent_to_rotate()
    {
        var known = new TokensReply(IsSecured: true, [new AccessToken("shop", AccessRole.Write) { Hash = new byte[32] }]);
        await using var node = new ScriptedNode().On(FrameType.Tokens, _ => ScriptedReply.Of(FrameType.TokensReply, known.Encode));
        var run = await CtlRun.AtAsync(node, "token", "create", "shop", "--all-keys");
        run.Error.ShouldContain("'sudo kvctl token rotate shop'");
        run.Error.ShouldNotContain("revoke");
    }

    private static async Task<string> OnTerminalAsync(ScriptedNode node, params string[] words) =>
        (await CtlRun.OfAsync(["--endpoints", node.Address, "--timeout", "30s", .. words], [], outIsTerminal: true)).Out;
}
