using System.Net.Sockets;
using System.Text;
using KvStore.Daemon.Ctl.Framework.Children;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.BackgroundProcess;

namespace KvStore.Tests.Processes.Services;

/// <summary>The command after `--`: what it inherits, which signals it gets, and that nothing of it outlives kvctl.</summary>
[Parallelizable]
internal sealed class ChildProcessTests : ServiceFixture
{
    /// <summary>Prints the pids of the guard, the command, a child and a daemon, which all ignore SIGTERM.</summary>
    private const string Family =
        "trap '' TERM; sleep 600 & child=$!; daemon=$(setsid sh -c 'sleep 600 >&2 & echo $!'); echo $PPID $$ $child $daemon; read line";

    [Test]
    public void Arguments_and_variables_arrive_as_the_same_bytes() =>
        Shell("""ODD=$'\xfe' kvctl lock $KEY -- sh -c 'printf "%s|" "$@" "$ODD"' sh $'\xff' '' -h -- '* $x' | cat -v""").Out.ShouldBe("M-^?||-h|--|* $x|M-~|");

    [Test]
    public void The_command_inherits_what_it_would_without_kvctl()
    {
        var result = Shell("""
            show='grep -E "^Sig(Ign|Blk)" /proc/self/status; ls /proc/self/fd; env | grep -vE "^(KVCTL_FENCE|KVCTL_LOCK|_|SHLVL)=" | sort'
            trap '' HUP; exec 7</dev/null; bash -c "$show"; echo ===; kvctl lock $KEY -- bash -c "$show"; exit
            """);

        // The first line of each half is SigBlk. The mask of ignored signals differs only in the two that glibc reserves, which kvctl resets.
        var halves = result.Out.Replace("SigIgn:\t0000000180", "SigIgn:\t0000000000", StringComparison.Ordinal).Split("===\n");
        halves[1].ShouldBe(halves[0], result.Error);
        halves[1].ShouldContain("SigIgn:\t0000000000000001\n");
    }

    [TestCase("exit 0", 0)]
    [TestCase("exit 42", 42)]
    [TestCase("exit 130", 130)]
    [TestCase("kill -KILL $$", 137)]
    public void The_status_is_that_of_the_command(string script, int status) =>
        Run("lock", Key, "--", "sh", "-c", script).ShouldBe(new ProcessResult(status, "", ""));

    [Test]
    public void A_command_that_dies_of_SIGTERM_makes_kvctl_do_the_same_after_the_release()
    {
        Shell("kvctl lock $KEY -- sh -c 'kill $$'; exit").Error.ShouldContain("Terminated");
        ValueOf(Key).ShouldBeNull();
    }

    [Test]
    public void A_file_that_is_no_program_exits_126_and_releases_the_lock()
    {
        var result = Shell("f=$(mktemp); echo true > $f; chmod +x $f; kvctl lock $KEY -- $f; status=$?; rm $f; exit $status");
        result.ExitCode.ShouldBe(126, result.ToString());
        result.Error.ShouldContain("cannot run");
        ValueOf(Key).ShouldBeNull();
    }

    [Test]
    public void Signals_are_forwarded_each_time_and_the_lock_stays_until_the_command_ends()
    {
        const string Script = "for s in HUP INT USR1 TERM; do trap \"n=\\$((n+1)); echo \\$n $s\" $s; done; echo running; until read line; do :; done";
        using var holder = Start("lock", Key, "--", "sh", "-c", Script).Prints("running");
        foreach (var (signal, line) in new[] { (SigHup, "1 HUP"), (SigInt, "2 INT"), (SigUsr1, "3 USR1"), (SigTerm, "4 TERM"), (SigTerm, "5 TERM") })
        {
            holder.Signal(signal);
            holder.Prints(line);
        }

        ValueOf(Key).ShouldNotBeNull();
        holder.Type("\n");
        holder.End().ExitCode.ShouldBe(0);
        ValueOf(Key).ShouldBeNull();
    }

    [TestCase(true, false)]
    [TestCase(false, true)]
    public void No_descendant_survives_a_kill(bool ofKvctl, bool ofGuard)
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", Family);
        var pids = holder.Pids();
        pids.ShouldAllBe(pid => IsAlive(pid));
        if (ofKvctl) holder.Signal(SigKill);
        if (ofGuard) Signal(pids[0], SigKill);
        holder.End().ExitCode.ShouldBe(137);
        Eventually.Holds(() => !pids.Any(IsAlive), Eventually.Promptly);
    }

    [Test]
    public void The_process_group_dies_even_if_kvctl_and_its_guard_are_killed_together()
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", "trap 'echo forwarded' USR1; sleep 600 & echo $PPID $$ $!; while :; do wait; done");
        var pids = holder.Pids();

        // A forwarded signal shows that the guard has finished its start.
        holder.Signal(SigUsr1);
        holder.Prints("forwarded");
        holder.Signal(SigStop);
        Eventually.Holds(() => StateOf(holder.Id) == 'T', Eventually.Promptly);
        Signal(pids[0], SigKill);
        holder.Signal(SigKill);
        Eventually.Holds(() => !pids.Any(IsAlive), Eventually.Promptly);
    }

    [Test]
    public void What_the_command_leaves_behind_is_gone_before_the_next_holder_starts()
    {
        using var holder = Start("lock", Key, "--", "sh", "-c", Family);
        var checks = string.Join(" && ", holder.Pids()[1..].Select(pid => $"! test -e /proc/{pid}"));
        using var next = Start("lock", Key, "--", "sh", "-c", checks).Prints("waiting for the lock");
        holder.Type("\n");
        holder.End().ExitCode.ShouldBe(0);
        next.End().ExitCode.ShouldBe(0);
    }

    [TestCase("lock", "")]
    [TestCase("exec --restart-on-change --yes --env", "/")]
    [TestCase("watch", "/")]
    public void A_stop_lets_a_program_behind_a_script_finish(string verb, string suffix)
    {
        const string Program = "trap 'sleep 4; echo finished; exit' TERM; echo running; sleep 600 & wait";
        using var service = Start([.. verb.Split(' '), Key + suffix, "--", "sh", "-c", "sh -c \"$0\"; true", Program]);
        service.Prints("running").Signal(SigTerm);
        service.End().Out.ShouldBe("running\nfinished\n");
    }

    [Test]
    public void A_stop_deregisters_and_reports_before_the_descendants_have_ended()
    {
        string[] stubborn = ["--", "sh", "-c", "(trap '' TERM; echo running; exec sleep 600); true"];
        using var registered = Start(["register", Key, "up", .. stubborn]).Prints("running");
        using var service = Start(["exec", "--env", $"{Key}/", "--restart-on-change", "--yes", .. stubborn])
            .Prints("running");
        registered.Signal(SigTerm);
        service.Signal(SigTerm);
        WaitForValue(Key, null);
        Eventually.Holds(() => Run("services", $"{Key}/").Out.Contains(" stopped ", StringComparison.Ordinal));
        (registered.IsRunning, service.IsRunning).ShouldBe((true, true));
    }

    [Test]
    public void A_stop_kills_a_descendant_after_the_stop_timeout_and_says_so()
    {
        using var service = Start(
            "exec", "--env", Key, "--restart-on-change", "--yes", "--stop-timeout", "1s", "--",
            "sh", "-c", "(trap '' TERM; echo running; exec sleep 600); true");
        service.Prints("running").Signal(SigTerm);
        service.End().Error.ShouldMatch("killing the processes that '.*sh' has left");
    }

    [Test]
    public void On_a_terminal_the_command_reads_input_is_suspended_and_is_interrupted()
    {
        const string Script =
            "trap 'echo interrupted$((n+=1))' INT; echo ready$((1+1)); while :; do read line && echo got-$line; [ \"$line\" = q ] && exit 7; done";
        using var terminal = LockOnTerminal(Script);
        terminal.Prints("ready2").Type("one\n");
        terminal.Prints("got-one").Type("\x1a");
        terminal.Prints("status 148>").Type("fg\ntwo\n");
        terminal.Prints("got-two").Type("\x03");
        terminal.Prints("interrupted1").Type("q\n");
        terminal.Prints("status 7>").Out.ShouldNotContain("interrupted2");
        ValueOf(Key).ShouldBeNull();
    }

    /// <summary>Like an editor, the command handles Ctrl-Z, uses the terminal, and then stops itself.</summary>
    [TestCase("TSTP")]
    [TestCase("STOP")]
    public void The_shell_gets_the_terminal_back_only_when_the_command_has_stopped(string signal)
    {
        using var terminal = LockOnTerminal(
            "trap 'echo handling$((1+1))' TSTP; echo ready$((1+1)); until read line; do :; done; "
            + $"trap - TSTP; echo got-$line; kill -{signal} $$; exit 7");
        terminal.Prints("ready2").Type("\x1a");
        terminal.Prints("handling2").Type("one\n");
        terminal.Prints("got-one").Prints("status 148>").Type("fg\n");
        terminal.Prints("status 7>");
    }

    [Test]
    public void A_stopped_kvctl_continues_when_only_its_command_is_continued()
    {
        using var terminal = LockOnTerminal("echo pid=$$=; kill -STOP $$");
        var command = int.Parse(terminal.Prints("status 148>").Out.Split("pid=")[1].Split('=')[0], provider: null);
        var kvctl = ProcessStatus.Of(ProcessStatus.Of(command)!.Value.Parent)!.Value.Parent;
        var caught = File.ReadLines($"/proc/{kvctl}/status").Single(line => line.StartsWith("SigCgt:", StringComparison.Ordinal));
        (Convert.ToUInt64(caught[^16..], 16) & (1UL << (SigCont - 1))).ShouldBe(0UL, "the runtime's handler can cause SIGTTOU");
        Signal(command, SigCont);
        Eventually.Holds(() => !IsAlive(kvctl));
        ValueOf(Key).ShouldBeNull();
    }

    [Test]
    public void A_reload_script_may_leave_a_daemon_but_no_other_process()
    {
        const string Script = "sleep 600 & child=$!; setsid sleep 600 > /dev/null 2>&1 & echo $child $!";
        using var watch = Start("watch", Key, "--", "sh", "-c", Script);
        var pids = watch.Pids();
        watch.Prints("left processes running").Signal(SigTerm);
        watch.End();
        var alive = pids.Where(IsAlive).ToList();
        alive.ForEach(pid => Signal(pid, SigKill));
        alive.ShouldBe([pids[1]]);
    }

    [Test]
    public void A_standby_feeds_the_watchdog_survives_a_reload_and_hands_the_watchdog_over()
    {
        var name = $"kvd-test-{Guid.NewGuid()}";
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.ReceiveTimeout = 60_000;
        systemd.Bind(new UnixDomainSocketEndPoint($"\0{name}"));
        using var holder = Start(["lock", Key, .. Obedient]).Prints("running");
        using var standby = new BackgroundProcess(
            $"KVCTL_ENDPOINTS={Cluster.Endpoints}", $"NOTIFY_SOCKET=@{name}", "WATCHDOG_USEC=400000", "sh", "-c",
            $"WATCHDOG_PID=$$ exec kvctl lock {Key} -- sh -c 'echo $WATCHDOG_USEC $WATCHDOG_PID'");
        Await("STATUS=waiting for the lock");
        standby.Signal(SigHup);
        for (var ping = 0; ping < 3; ping++) Await("WATCHDOG=1");
        systemd.Close();
        holder.Type("0\n");
        (standby.End().ExitCode, standby.Out).ShouldBe((0, "400000\n"));

        void Await(string start)
        {
            var bytes = new byte[1024];
            Eventually.Holds(
                () => bytes.AsSpan(0, systemd.Receive(bytes)).StartsWith(Encoding.ASCII.GetBytes(start)));
        }
    }

    [TestCase("lock $KEY")]
    [TestCase("exec --yes --env $KEY/")]
    public void An_ignored_SIGPIPE_stays_ignored(string wrapper)
    {
        if (File.Exists($"{KvdBinary.Path}.dll")) Assert.Ignore("only a native build knows what it has inherited");
        var command = $"kvctl {wrapper} -- sh -c 'kill -PIPE $$'; echo $?";
        Shell($"{command}; trap '' PIPE; {command}").Out.ShouldBe("141\n0\n");
    }

    /// <summary>Types the command into an interactive shell, whose prompt shows the last status.</summary>
    private BackgroundProcess LockOnTerminal(string script)
    {
        var terminal = new BackgroundProcess(
            $"KVCTL_ENDPOINTS={Cluster.Endpoints}", $"SCRIPT={script}", "SHELL=/bin/sh", "HISTFILE=", "TERM=dumb",
            "script", "-qec", "exec bash --norc -i", "/dev/null");
        terminal.Type($"PS1='status $?>'; kvctl lock {Key} -- sh -c \"$SCRIPT\"\n");
        return terminal;
    }
}
