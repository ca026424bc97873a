using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Daemon.Ctl.Data;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Services;

/// <summary>What rclone, git and age get from kvctl, and what they leave behind.</summary>
[Parallelizable]
[Slow]
internal sealed class PipedProgramTests : ServiceFixture
{
    private const string Copy = "snapshot copy . vault:";

    [TestCase("rclone", Copy, "-u SSL_CERT_FILE -u SSL_CERT_DIR")]
    [TestCase("rclone", Copy, "SSL_CERT_FILE=/ca.pem SSL_CERT_DIR= ODD=$'a=b\\nc'")]
    [TestCase("git", "sync . $KEY/ --tracked", "-u SSL_CERT_DIR SSL_CERT_FILE=/ca.pem")]
    [TestCase("age", "get $KEY --quorum --age-identity age", "-u SSL_CERT_FILE SSL_CERT_DIR=/certs")]
    public void A_program_gets_the_environment_that_kvctl_got(string program, string command, string variables)
    {
        var result = Shell($"""
            {Prepare(program, "env | sort > \"$0.seen\"; exit 1")}
            env {variables} {program}
            mv {program}.seen expected
            env {variables} kvctl {command} --timeout 30s
            diff expected {program}.seen
            """);
        result.ExitCode.ShouldBe(0, result.ToString());
    }

    [Test]
    public void An_interrupted_program_may_clean_up_and_is_killed_if_it_stays()
    {
        const string Stubborn = "trap \"touch cleaned\" TERM; echo $$ > pid; kill $PPID; while :; do sleep 0.05; done";
        Shell($"{Prepare("rclone", Stubborn)}; kvctl {Copy}; echo $?; ls cleaned; kill -0 $(cat pid) || echo ended")
            .Out.ShouldBe("143\ncleaned\nended\n");
    }

    [Test]
    public void Ctrl_C_at_the_passphrase_prompt_leaves_the_echo_on()
    {
        if (!SystemTool.Exists("age")) Assert.Ignore("age is not installed");
        var script = $"""
            cd {Directory.CreateDirectory(Cluster.PathOf("prompt"))}
            age-keygen -o plain; age -p -o locked plain
            echo secret | age -e -i plain | kvctl put '{Key}' - --timeout 30s
            trap : INT
            (until stty -a < /dev/tty | grep -q ' -echo '; do sleep 0.05; done; echo hidden) &
            kvctl get '{Key}' --quorum --age-identity locked --timeout 30s
            stty -a; echo finished
            """;
        using var terminal = new BackgroundProcess(
            $"KVCTL_ENDPOINTS={Cluster.Endpoints}", "SHELL=/bin/sh", "TERM=dumb", "script", "-qec", script, "/dev/null");
        terminal.Prints("Enter passphrase").Type("words\n");
        terminal.Prints("Confirm passphrase").Type("words\n");
        terminal.Prints("hidden").Type("\u0003");
        terminal.Prints("finished").Out.ShouldContain(" echo ");
    }

    /// <summary>Returns commands that enter a new directory with a stand-in for the program, and give it work.</summary>
    private string Prepare(string program, string script) => $"""
        cd {Directory.CreateDirectory(Cluster.PathOf(Path.GetRandomFileName()))}
        printf '#!/bin/sh\n%s\n' '{script}' > {program}; chmod +x {program}
        touch kvd-20200101T000000Z.snapshot
        printf %s '{AgeFileTests.Binary}' | kvctl put $KEY - --timeout 30s > /dev/null
        PATH=$PWD:$PATH
        """;
}
