using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

[Parallelizable]
internal sealed class ExecCommandTests : ServiceFixture
{
    private const string Service = "trap 'echo stop $A; exit 0' TERM; echo start $A; sleep 600 & wait";

    private static string Prefix => $"{Key}/";

    [Test]
    public void Only_a_single_line_loses_its_line_break() => Shell("""
        printf '8080\r\n' | kvctl put -q $KEY/A - --timeout 30s
        printf 'a\nb\n' | kvctl put -q $KEY/B - --timeout 30s
        kvctl exec --env $KEY/ --consistency strong -- sh -c 'printf "[%s]" "$A" "$B"'
        """).Out.ShouldBe("[8080][a\nb\n]");

    [Test]
    public void The_command_replaces_kvctl_and_gets_exact_values_and_the_signals_of_its_parent()
    {
        var result = Shell("""
            printf 'a $(id) "\n\xff' | kvctl put -q $KEY/A - --timeout 30s
            show='echo $$ "$KEPT" ${SSL_CERT_DIR:-}; grep -E "Sig(Ign|Blk)" /proc/self/status'
            export A=inherited KEPT=kept show
            sh -c 'eval "$show"; exec kvctl exec --env $KEY/ -- sh -c "$show; printf %s \"\$A\" | base64; exit 42"'
            """);
        result.ExitCode.ShouldBe(42, result.Error);
        var lines = result.Out.Split('\n');
        lines[3..6].ShouldBe(lines[..3]);
        Convert.FromBase64String(lines[6]).ShouldBe([.. "a $(id) \"\n"u8, 0xFF]);
    }

    [Test]
    public void A_reserved_name_needs_to_be_allowed()
    {
        Put("LD_LIBRARY_PATH", "/nonexistent");
        var refused = Run("exec", "--env", Prefix, "--allow", "PATH", "--", "echo", "started");
        (refused.ExitCode, refused.Out).ShouldBe((5, ""));
        refused.Error.ShouldContain("--allow LD_LIBRARY_PATH");
        Run("exec", "--env", Prefix, "--allow", "LD_LIBRARY_PATH", "--", "printenv", "LD_LIBRARY_PATH").Out.ShouldBe("/nonexistent\n");
    }

    [Test]
    public void A_file_that_is_no_program_is_not_given_to_a_shell()
    {
        var result = Shell("f=$(mktemp); trap 'rm $f' EXIT; echo 'echo started' > $f; chmod +x $f; "
            + "kvctl exec --env $KEY/ --yes -- $f");
        (result.ExitCode, result.Out).ShouldBe((126, ""));
        result.Error.ShouldContain("no key begins with");
    }

    [Test]
    public void A_start_without_any_variable_is_refused()
    {
        Put("A", "1");
        var refused = Run("exec", "--env", $"{Key}-typo/", "--", "echo", "started");
        (refused.ExitCode, refused.Out).ShouldBe((2, ""));
        refused.Error.ShouldMatch("(?s)no key begins with .*-typo/.*--yes");
        Run("exec", "--env", $"{Key}-typo/", "--env", Prefix, "--", "printenv", "A").Out.ShouldBe("1\n");
    }

    [Test]
    public void Only_a_valid_change_restarts_the_command()
    {
        Put("A", "1");
        using var service = Start("exec", "--env", Prefix, "--restart-on-change", "--", "sh", "-c", Service).Prints("start 1\n");
        Put("A", "1");
        Put("LD_PRELOAD", "/nonexistent");
        service.Prints("keeps its old variables");
        Put("A", "2");
        Run("delete", $"{Prefix}LD_PRELOAD").ExitCode.ShouldBe(0);
        service.Prints("start 2\n").Prints("restarting 'sh'; changed: A\n").Signal(BackgroundProcess.SigTerm);
        (service.End().ExitCode, service.Out).ShouldBe((0, "start 1\nstop 1\nstart 2\nstop 2\n"));
    }

    [Test]
    public void A_command_that_ignores_SIGTERM_is_killed_and_its_own_end_ends_kvctl()
    {
        Put("A", "1");
        using var service = Start(
            "exec", "--env", Prefix, "--restart-on-change", "--stop-timeout", "100ms", "--",
            "sh", "-c", "trap '' TERM; echo start $A; [ $A = 1 ] || exit 3; sleep 600").Prints("start 1\n");
        Put("A", "2");
        (service.End().ExitCode, service.Out).ShouldBe((3, "start 1\nstart 2\n"));
        service.Error.ShouldContain("was killed");
    }

    [Test]
    public void The_advice_fits_a_missing_key_and_an_overflow()
    {
        Run("put", Key, "1", "--if-present").Error.ShouldContain("the condition needs a key that exists");
        Put("n", $"{long.MaxValue}");
        var overflow = Run("add", $"{Prefix}n", "-q");
        overflow.Error.ShouldContain("reset the counter");
        overflow.ExitCode.ShouldBe(4);
    }

    [Test]
    public void The_command_keeps_its_variables_until_keys_return()
    {
        Put("A", "1");
        Put("folder/", "");
        using var service = Restarting(Service).Prints("start 1\n");
        Run("delete", $"{Prefix}A").ExitCode.ShouldBe(0);
        service.Prints("no key is left");
        Put("A", "2");
        service.Prints("start 2\n").Out.ShouldBe("start 1\nstop 1\nstart 2\n");
    }

    [Test]
    public void A_later_prefix_wins_and_each_is_followed()
    {
        Put("db-host", "base");
        Put("port", "1");
        Put("prod/DB_HOST", "one");
        const string Script = "echo $DB_HOST $PORT $PROD_DB_HOST; exec sleep 600";
        using var service = Restarting(Script, "--env", $"{Prefix}prod/", "--map-names").Prints("one 1\n");
        Put("prod/DB_HOST", "two");
        service.Prints("two 1\n");
        Run("delete", "--prefix", $"{Prefix}prod/").ExitCode.ShouldBe(0);
        service.Prints("base 1\n").Out.ShouldBe("one 1\ntwo 1\nbase 1\n");
    }

    [Test]
    public void A_restart_leaves_it_to_the_command_to_stop_its_workers()
    {
        Put("A", "1");
        using var service = Restarting(
            "exec 3<&0; head -n 1 <&3 & trap 'echo draining; wait $!; echo worker $?; exit' TERM; echo start $A; wait");
        service.Prints("start 1\n");
        Put("A", "2");
        service.Prints("draining\n").Type("work\n");
        service.Prints("start 2\n").Out.ShouldBe("start 1\ndraining\nwork\nworker 0\nstart 2\n");
    }

    [Test]
    [Slow]
    public void The_program_of_a_wrapper_script_gets_the_whole_stop_timeout()
    {
        Put("A", "1");
        using var service = Restarting("(trap 'sleep 3; echo drained; exit' TERM; sleep 600 & echo start $A; wait); :");
        service.Prints("start 1\n");
        Put("A", "2");
        service.Prints("start 2\n").Out.ShouldBe("start 1\ndrained\nstart 2\n");
    }

    private BackgroundProcess Restarting(string script, params string[] options) =>
        Start(["exec", "--env", Prefix, .. options, "--restart-on-change", "--", "sh", "-c", script]);

    private void Put(string name, string value) => Run("put", Prefix + name, value).ExitCode.ShouldBe(0);
}
