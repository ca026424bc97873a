using KvStore.Daemon.Config;
using KvStore.Daemon.Hosting;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Hosting;

internal sealed class UpgradeMonitorTests
{
    [TestCase("55d0c0a00000-55d0c1a00000 r-xp 00200000 fd:01 1838 /usr/bin/kvd", false)]
    [TestCase("55d0c0a00000-55d0c1a00000 r-xp 00200000 fd:01 1838 /usr/bin/kvd (deleted)", true)]
    [TestCase("7f3a10000000-7f3a10100000 r-xp 00028000 fd:01 2711 /usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)", true)]
    [TestCase("7f3a10000000-7f3a10100000 rw-s 00000000 fd:01 2711 /var/lib/kvd/reserve (deleted)", false)]
    [TestCase("7f3a10000000-7f3a10100000 r-xp 00000000 00:01 1025 /memfd:doublemapper (deleted)", false)]
    public void Code_whose_file_is_gone_was_replaced(string line, bool isReplaced) => UpgradeMonitor.IsReplaced([line]).ShouldBe(isReplaced);

    [Test]
    public void This_process_runs_what_is_on_the_disk() => UpgradeMonitor.IsReplaced(File.ReadLines("/proc/self/maps")).ShouldBeFalse();

    /// <summary>The node would stay away until a person comes.</summary>
    [TestCase("/bin/true", null)]
    [TestCase("/bin/false", " (status 1)")]
    [TestCase("/nowhere/kvd", "No such file")]
    public void Only_a_program_that_starts_takes_the_place_of_a_working_one(string program, string? blockedReason)
    {
        var found = UpgradeMonitor.BlockedReasonTo(program, ["check-config"]);
        if (blockedReason is null) found.ShouldBeNull();
        else found.ShouldNotBeNull().ShouldContain(blockedReason);
    }

    [Test]
    [Slow]
    public void The_new_program_tries_the_configuration_of_this_one()
    {
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "[node]\ndata_dir = /tmp\n");
        var sources = new ConfigSources { File = file, Flags = [new("--name", "n1")] };
        UpgradeMonitor.TrialOf(sources).ShouldBe(["check-config", "--config", file, "--name", "n1"]);
        UpgradeMonitor.BlockedReasonTo(KvdBinary.Path, UpgradeMonitor.TrialOf(sources)).ShouldBeNull();

        File.AppendAllText(file, "dropped_key = 1\n");
        UpgradeMonitor.BlockedReasonTo(KvdBinary.Path, UpgradeMonitor.TrialOf(sources)).ShouldNotBeNull().ShouldContain("unknown key node.dropped_key");
        File.Delete(file);
    }
}
