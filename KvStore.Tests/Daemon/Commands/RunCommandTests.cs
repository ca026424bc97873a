using System.Net;
using System.Net.Sockets;
using KvStore.Core.Io;
using KvStore.Daemon.Commands;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Commands;

/// <summary>How `kvd run` ends when it cannot start: systemd acts on the status, a person on the line.</summary>
internal sealed class RunCommandTests
{
    [Test]
    public void An_address_that_is_taken_or_not_there_yet_is_tried_again_by_systemd()
    {
        var directory = Directory.CreateTempSubdirectory("kvd-run-").FullName;
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        try
        {
            string[] run = ["run", "--config", "/dev/null", "--data-dir", directory, "--http", $"{other.LocalEndpoint}", "--listen"];
            DaemonCommands.Run([.. run, "127.0.0.1:1"]).ShouldBe(DaemonCommands.ExitIo);
            DaemonCommands.Run([.. run, "no-such-host.invalid:7400"]).ShouldBe(DaemonCommands.ExitIo);
            var unit = File.ReadAllText(Path.Combine(Tidy.SourceFiles.Root, "systemd/kvd.service"));
            unit.ShouldContain("Restart=on-failure");
            unit.ShouldContain("StartLimitIntervalSec=0");
            unit.ShouldNotMatch($"RestartPreventExitStatus=.*{DaemonCommands.ExitIo}");
        }
        finally
        {
            Directory.Delete(directory, true);
        }
    }

    /// <param name="state">Where systemd lets the process write.</param>
    [TestCase("open", 13, "/data", "", "chown -R kvd: /data")]
    [TestCase("mkdir", 13, "/data", "", "install -d -o kvd /data")]
    [TestCase("mkdir", 13, "/home/kvd", "/var/lib/kvd", "ProtectHome=false and ReadWritePaths=/home/kvd")]
    [TestCase("mkdir", 13, "/home/kvd", "", "install -d -o kvd /home/kvd")]
    [TestCase("open", 30, "/data", "/var/lib/kvd", "RequiresMountsFor=/data and [Service] ReadWritePaths=/data")]
    [TestCase("open", 30, "/var/lib/kvd2", "/var/lib/kvd", "ReadWritePaths=/var/lib/kvd2")]
    [TestCase("open", 30, "/data", "", "mounted read-only, often because the disk is failing: see 'dmesg'")]
    [TestCase("open", 30, "/var/lib/kvd", "/var/lib/kvd", "mounted read-only, often because the disk is failing: see 'dmesg'")]
    [TestCase("open", 30, "/var/lib/kvd/n1", "/var/lib/kvd", "mounted read-only, often because the disk is failing: see 'dmesg'")]
    public void A_data_directory_that_may_not_be_used_names_the_remedy(string call, int errno, string directory, string state, string remedy)
    {
        var explained = DirectoryAccess.Explain(new DiskException(call, $"{directory}/LOCK", errno, "refused"), directory, "kvd", state);
        explained.Message.ShouldContain($"{directory}/LOCK");
        explained.Message.ShouldContain(remedy);
    }
    [Test]
    public void Only_a_bug_is_logged_with_a_stack_trace()
    {
        DaemonCommands.IsExplained(new DiskException("statvfs", "/data/store", 5, "Input/output error")).ShouldBeTrue();
        DaemonCommands.IsExplained(new ObjectDisposedException("log")).ShouldBeFalse();
    }
}
