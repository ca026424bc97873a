using KvStore.Daemon.Ctl;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl;

/// <summary>What kvctl offers, and what the shells make of it.</summary>
internal sealed class CompletionTests
{
    private UndoScene _scene = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _scene = UndoScene.Manual();

        // A client has stored a key that a careless shell would run.
        foreach (var key in (string[])["user/41", "user/42", "user:1", "user/4$(reboot)", "user/4 x"])
            _scene.Put(key, "v");
    }

    [OneTimeTearDown]
    public async Task Stop() => await _scene.DisposeAsync();

    [TestCase("cl", "cluster")]
    [TestCase("op ", "cancel list pause resume show wait")]
    [TestCase("cluster status --w", "--wait --watch")]
    [TestCase("--json get --q", "--quorum")]
    [TestCase("get --js", "--json")]
    [TestCase("get --consistency ", "fast strong")]
    [TestCase("--endpoints ", "")]
    [TestCase("completion ", "bash fish zsh")]
    [TestCase("help wa", "watch")]
    [TestCase("node drain ", "sim1 sim2 sim3")]
    [TestCase("cluster recover --lost s", "sim1 sim2 sim3")]
    [TestCase("get ", "user/41 user/42 user:1")]
    [TestCase("get -- user/4", "user/41 user/42")]
    [TestCase("delete user/41 user:", "user:1")]
    [TestCase("lock user/4", "user/41 user/42")]
    [TestCase("lock k -- ls --t", "")]
    [TestCase("__", "")]
    public async Task Words_offered(string typed, string offered)
    {
        var run = await OffersAsync(typed, needsOffer: offered != "");
        (run.Code, run.Error).ShouldBe((ExitCode.Done, ""));
        WordsOf(run.Out).ShouldBe(offered);
    }

    [Test]
    public async Task All_commands_are_offered() => WordsOf((await OffersAsync("")).Out).Split(' ')
        .ShouldBe(new CommandTree().Root.Subcommands.Select(command => command.Name), ignoreOrder: true);

    /// <summary>A function stands in for kvctl. It answers only the words that the shell should pass.</summary>
    [Slow] // Only that tier installs zsh and fish.
    [TestCase("bash", "cl", "cluster")]
    [TestCase("bash", "op ", "cancel list pause resume show wait")]
    [TestCase("bash", "delete a user:", "1")]
    [TestCase("bash", "lock k -- kvct", "kvctl")]
    [TestCase("bash", "--endpoints ", "")]
    [TestCase("zsh", "cl", "cluster")]
    [TestCase("zsh", "op ", "cancel list pause resume show wait")]
    [TestCase("zsh", "delete a user:", @"user\:1")]
    [TestCase("zsh", "lock k -- kvct", "kvctl")]
    [TestCase("zsh", "--endpoints ", "files")]
    [TestCase("fish", "cl", "cluster")]
    [TestCase("fish", "op ", "cancel list pause resume show wait")]
    [TestCase("fish", "delete a user:", "user:1")]
    [TestCase("fish", "lock k -- kvct", "kvctl")]
    public async Task A_shell_completes(string shell, string typed, string completed)
    {
        if (!SystemTool.Exists(shell)) Assert.Ignore($"{shell} is not installed");
        var script = (await CtlRun.OfAsync("completion", shell)).Out;
        var offers = await OffersAsync(typed, needsOffer: completed is not ("" or "files"));
        const string Kvctl =
            """kvctl() { [ "$*" = "__complete -- $TYPED" ] && printf %s "$OFFERS" && return $CODE; }""";
        var (option, test) = shell switch
        {
            "bash" => ("--norc", $$"""
                {{script}}{{Kvctl}}
                COMP_LINE="kvctl $TYPED"; COMP_POINT=${#COMP_LINE}; _kvctl; printf '%s\n' "${COMPREPLY[@]}"
                """),

            // zsh completes only on a terminal, so functions also stand in for its completion system.
            "zsh" => ("--no-rcs", $$"""
                compdef() { }; _command_names() { print kvctl }; _files() { print files }
                _describe() { print -rl -- "${(@)${(@P)2}/(#b)([^\\]):*/$match[1]}" }
                {{script}}{{Kvctl}}
                setopt extendedglob
                words=(kvctl "${(@s: :)TYPED}"); CURRENT=$#words; PREFIX=$words[-1]; _kvctl
                """),
            _ => ("--no-config", $$"""
                {{script}}
                function kvctl; test "$argv" = "__complete -- $TYPED"; and printf %s "$OFFERS"; and return $CODE; end
                complete -C "kvctl $TYPED"
                """),
        };
        var runner = new ProcessRunner(shell, option, "-c", test)
        {
            Variables = { ["TYPED"] = typed, ["OFFERS"] = offers.Out, ["CODE"] = $"{offers.Code}" },
        };
        WordsOf(runner.Output()).ShouldBe(completed);
    }

    private static string WordsOf(string lines) => string.Join(
        ' ', lines.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split('\t')[0]).Distinct());

    /// <summary>kvctl waits only a second for the cluster, which a busy machine may exceed.</summary>
    private async Task<CtlRun> OffersAsync(string typed, bool needsOffer = true)
    {
        string[] words = ["__complete", "--", .. typed.Split(' ')];
        CtlRun run = null!;
        await Eventually.HoldsAsync(async () =>
        {
            run = await CtlRun.OfAsync(words, new() { ["KVCTL_ENDPOINTS"] = _scene.Gateway.Address });
            return !needsOffer || run.Out.Length > 0 || run.Code != ExitCode.Done;
        });
        return run;
    }
}
