using KvStore.Daemon.Config;
using KvStore.Tests.Releases;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Tools;

[Parallelizable]
internal sealed class MissingBackupTests
{
    [Test]
    public void Check_warns_from_the_first_record_until_the_first_restore_point()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static);
        var directory = Directory.CreateDirectory(cluster.PathOf("snapshots")).FullName;
        cluster.Variables[Settings.Snapshots.EnvironmentVariable] = directory;
        cluster.Start();
        Eventually.Holds(() => cluster.Operate("check"), check => check.ExitCode == 0);

        cluster.Done("put", "order", "paid");
        Eventually.Holds(
            () => cluster.Operate("check"), check => check.ExitCode == 1 && check.Out.Contains("a restore point"));

        Eventually.Holds(() => cluster.Operate("snapshot", "auto", directory), run => run.ExitCode == 0);
        Eventually.Holds(() => cluster.Operate("check"), check => check.ExitCode == 0);
        cluster.Done("snapshot", "export", directory).Out.ShouldContain("paid");

        // A host that saves the newest backups has no doubt about them.
        cluster.Done("delete", "order");
        UnattendedTerminal.Run($"'{KvdBinary.Ctl}' --endpoints '{cluster.Nodes[0].LocalSocket}' "
            + $"snapshot restore '{directory}' --at latest --key order --merge");
        cluster.OutputOf("get", "order", "--quorum").ShouldBe("paid");
    }
}
