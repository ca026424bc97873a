using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Tests.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>Slips in /etc/default/kvd-snapshot.</summary>
internal sealed class BackupVariablesTests
{
    [TestCase("REMOTE=vault:\nexport REMOTE_KEEP=365\n", true)]
    [TestCase("remote_keep=365\n", true)]
    [TestCase("REMOTE_KEEP: 365\n", true)]
    [TestCase("\uFEFFREMOTE_KEEP=365\n", true)]
    [TestCase("export REMOTE_KEEP=365\n  REMOTE_KEEP = 365\r\n", false)]
    [TestCase("# export REMOTE_KEEP=365\nREMOTE=vault:REMOTE_KEEP\n", false)]
    [TestCase("\uFEFF# REMOTE_KEEP=365\nexport OLD_REMOTE_KEEP=7\n", false)]
    [TestCase("RCLONE_BWLIMIT=\"1M\nREMOTE_KEEP=365\n", true)]
    [TestCase("RCLONE_BWLIMIT=1M\\\nREMOTE_KEEP=365\n", true)]
    public void A_retention_that_systemd_ignores_is_recognised(string text, bool isIgnored) =>
        BackupVariables.IsIgnored(text, "REMOTE_KEEP").ShouldBe(isIgnored);

    [TestCase("30 # days", "vault:", "not a whole number")]
    [TestCase("", "vault:", "--keep")]
    [TestCase("-1", "vault:", "--keep")]
    [TestCase("30", "", "REMOTE is empty")]
    [TestCase("30", "--vault", "unknown option")]
    [TestCase("30", "vault:kvd # offsite", "has a comment")]
    [TestCase("30", "vault:kvd# offsite", "has a comment")]
    [TestCase("30", "vault:kvd;", "shell syntax")]
    [TestCase("30", "vault: REMOTE_KEEP=90", "shell syntax")]
    [TestCase("30", "vault:$(hostname)", "shell syntax")]
    [TestCase("30", "vault:kvd #2/", "rclone is not installed")]
    [TestCase("30", "smb:c$/My Backups#2", "rclone is not installed")]
    public async Task Each_failure_of_the_unit_is_recorded(string keep, string remote, string error)
    {
        using var folder = new ChainFolder();
        folder.Snapshot("04:00");
        string[] words = ["snapshot", "copy", "--track", "--keep", keep, folder.Path, remote];
        (await CtlRun.OfAsync(words, new() { ["PATH"] = folder.Path })).Error.ShouldContain(error);
        CopyState.Read(folder.Path).ShouldNotBeNull().HasFailed.ShouldBeTrue();
    }

    [Test]
    public async Task A_wrong_variable_of_kvctl_is_recorded_only_with_track([Values("--track", "--json")] string option)
    {
        using var folder = new ChainFolder();
        string[] words = ["snapshot", "copy", option, folder.Path, "vault:"];
        var run = await CtlRun.OfAsync(words, new() { ["KVCTL_CONSISTENCY"] = "strong # safe" });
        (run.Code, CopyState.Read(folder.Path) is { HasFailed: true }).ShouldBe((ExitCode.Usage, option == "--track"));
    }

    [TestCase("KEEP=7\nexport REMOTE_KEEP=365", "line 2 .* ignores")]
    [TestCase("\uFEFFREMOTE=vault:", "ignores")]
    [TestCase("REMOTE: vault:", "ignores")]
    [TestCase("K\0E\0E\0P\0=\07\0", "not UTF-8", TestName = "Doctor_names_a_file_in_UTF_16")]
    [TestCase("remote=vault:", "the name is REMOTE")]
    [TestCase("KEEP=7 # days", "comment .* of KEEP$")]
    [TestCase("REMOTE=\"vault:kvd\" #offsite", "comment")]
    [TestCase("SNAPSHOTS=$HOME/kvd", "literally")]
    [TestCase("# Backups\r\n\r\nKEEP = 7\r\nREMOTE='vault:a #2/'\r\n; off\r\nRCLONE_CONFIG_PASS=a$b#c\r\n", "^$")]
    public void Doctor_names_the_line(string text, string finding)
    {
        using var folder = new ChainFolder();
        File.WriteAllText(folder.PathOf("variables"), text);
        var slips = BackupDiagnosis.OfVariables(folder.PathOf("variables"));
        string.Join('\n', slips.Select(found => found.What)).ShouldMatch(finding);
    }
}
