using System.Diagnostics;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Systemd;

/// <summary>kvd-snapshot-auto.timer, without any set-up.</summary>
[TestFixture]
[Parallelizable(ParallelScope.All)]
[RunsFirst]
[Slow]
internal sealed class AutomaticBackupUnitTests
{
    private const string Backups = "/var/lib/kvd-snapshots";
    private const string RunNow = "systemctl start kvd-snapshot-auto.service";

    [SetUp]
    public void RequireHosts()
    {
        if (SystemdCluster.BlockedReason() is { } reason) Assert.Ignore(reason);
    }

    [Test]
    public void One_fresh_host_saves_and_another_one_when_it_is_off()
    {
        using var cluster = new SystemdCluster();
        cluster.Form();
        var first = UndoDeletion(cluster, "fresh hosts");
        cluster.Hosts.Where(HasChain).ShouldBe([first]);
        first.Run($"find {Backups} ! -user kvd -o -perm /007 -o -type f -perm /070").ShouldBeEmpty();
        first.Run("kvctl scan --keys-only").ShouldBe("orders/1");
        var other = cluster.Hosts.First(host => host != first);
        other.Try($"kvctl snapshot list {Backups}").Error.ShouldContain("'kvctl cluster status' names the member");
        Eventually.Holds(() => other.Try("kvctl check"), check => check.ExitCode == 0);

        cluster.CutPower(first);
        var second = UndoDeletion(cluster, "the saving host off");
        cluster.Hosts.Where(host => host.IsOn && HasChain(host)).ShouldBe([second]);
    }

    [Test]
    public void A_former_saver_knows_of_later_backups_on_a_host_that_is_off()
    {
        using var cluster = new SystemdCluster();
        cluster.Form();
        var former = UndoDeletion(cluster, "a saver that hands over");
        var next = cluster.Hosts.First(host => host != former);
        next.Run("install -d -o kvd /srv/remote");
        next.Install("/etc/default/kvd-snapshot", "REMOTE=:local:/srv/remote\n");
        Eventually.Holds(() => next.Try(RunNow).ExitCode == 0 && HasChain(next));
        Eventually.Holds(
            () => former.Try($"{RunNow}; cat {Backups}/.auto.*").Out.Contains(next.Name, StringComparison.Ordinal));

        cluster.CutPower(next);
        var restore = former.Try($"kvctl snapshot restore {Backups} --at latest --prefix orders/ --overwrite");
        restore.ExitCode.ShouldBe(2, $"{restore}");
        restore.Error.ShouldContain($"later ones are on {next.Name}");
    }

    [Test]
    public void Backups_give_way_on_a_nearly_full_disk()
    {
        using var cluster = new SystemdCluster();
        cluster.Boot();
        foreach (var host in cluster.Hosts) host.Run("mount -t tmpfs -o size=4G,mode=755 disk /var/lib");
        cluster.Bootstrap(cluster.Hosts[0].Run("kvctl cluster new-secret"), "[storage]\nwal_segment = 4MiB\n");
        foreach (var host in cluster.Hosts) LeaveFree(host, host == cluster.Hosts[1] ? 700 : 400);
        var saver = UndoDeletion(cluster, "nearly full disks");

        // The saver gets a second chain, as if a day had passed.
        LeaveFree(saver, 2_000);
        var oldest = saver.Run($"systemctl stop kvd-snapshot-auto.timer; {RunNow}; ls {Backups}/*.snapshot");
        var newest = saver.Run($"kvctl snapshot save {Backups} --json | jq -r .file");
        saver.Run($"{RunNow}; ls {Backups}/*.snapshot").ShouldBe($"{oldest}\n{newest}");
        LeaveFree(saver, 300);
        saver.Try(RunNow);
        saver.Run($"ls {Backups}/*.snapshot").ShouldBe(newest);
        saver.Run($"kvctl snapshot verify {Backups}; kvctl put orders/2 paid");
    }

    [Test]
    public void It_is_silent_without_a_cluster_and_leaves_a_host_to_the_operator()
    {
        const string Units = "/etc/systemd/system";
        using var cluster = new SystemdCluster();
        cluster.Boot(hosts: 1);
        var host = cluster.Hosts[0];
        var secret = host.Run("kvctl cluster new-secret");
        host.Install("/etc/kvd/kvd.conf", "[cluster]\nmembers = host1:7410, host1:7420, host1:7430\npartitions = 16\n");
        host.Run("install -g kvd -m 640 /dev/stdin /etc/kvd/cluster.secret; systemctl start kvd@1", secret);
        host.Run($"{RunNow}; systemctl is-active kvd-snapshot-auto.timer; systemctl is-system-running");
        host.Run("journalctl --quiet -u kvd-snapshot-auto.service").ShouldBeEmpty();

        host.Run("systemctl stop kvd-snapshot-auto.timer; systemctl mask kvd-snapshot-auto.timer");
        host.Run("systemctl start kvd@2 kvd@3; systemctl is-system-running");
        host.Try("systemctl is-active kvd-snapshot-auto.timer").Out.ShouldBe("inactive\n");
        Eventually.Holds(() => host.Try("kvctl cluster status --json"), KvdCluster.IsWritable);
        (string Do, string Undo)[] arrangements =
        [
            ("systemctl mask kvd-snapshot-incremental.timer", "systemctl unmask kvd-snapshot-incremental.timer"),
            ("systemctl start kvd-snapshot.timer", "systemctl stop kvd-snapshot.timer"),
            ($"echo [Service] | install -D -m 644 /dev/stdin {Units}/kvd-snapshot.service.d/own.conf",
                $"rm -r {Units}/kvd-snapshot.service.d"),
        ];
        foreach (var (arrange, undo) in arrangements)
        {
            host.Run($"{arrange}; systemctl daemon-reload; {RunNow}; {undo}");
            HasChain(host).ShouldBeFalse(arrange);
        }

        host.Run("systemctl daemon-reload; install -d -o kvd /srv/remote");
        host.Install("/etc/default/kvd-snapshot", "REMOTE=:local:/srv/remote\n");
        Eventually.Holds(() => host.Try($"{RunNow}; ls /srv/remote/*.snapshot"), copied => copied.ExitCode == 0);
        host.Run($"ls {Backups}/*.snapshot | wc -l").ShouldBe("1");
    }

    private static bool HasChain(SystemdHost host) => host.Try($"ls {Backups}/*.snapshot").ExitCode == 0;

    private static void LeaveFree(SystemdHost host, int mebibytes) =>
        host.Run($"mount -o remount,size=$(($(df -m --output=used /var/lib | tail -n 1) + {mebibytes}))M /var/lib");

    /// <summary>A program deletes a key that a restore point has. Returns the host from which it is restored.</summary>
    private static SystemdHost UndoDeletion(SystemdCluster cluster, string scene)
    {
        var watch = Stopwatch.StartNew();
        var hosts = cluster.Hosts.Where(host => host.IsOn).ToList();
        Eventually.Holds(() => hosts[0].Try($"kvctl put orders/1 '{scene}'"), put => put.ExitCode == 0);
        SystemdHost? saver = null;
        Eventually.Holds(
            () => (saver = hosts.Find(host => HasChain(host) && IsSaved(host))) is not null,
            TimeSpan.FromMinutes(3) - watch.Elapsed,
            what: "a restore point has the key");
        TestContext.Out.WriteLine($"With {scene}, {saver} has a restore point after {watch.Elapsed.TotalSeconds:0} s");
        hosts[^1].Try("kvctl cluster status").Out.ShouldMatch($"The newest restore point is .* old, on {saver}");

        var before = saver!.Run("date -u +%FT%T.%3NZ");
        saver.Run("KVCTL_MANUAL=false kvctl delete orders/1");
        saver.Try("kvctl get orders/1 --quorum").ExitCode.ShouldBe(3);
        saver.Run($"kvctl snapshot restore {Backups} --at {before} --prefix orders/ --merge");
        saver.Run("kvctl get orders/1").ShouldBe(scene);
        return saver;

        bool IsSaved(SystemdHost host) => host.Try($"kvctl snapshot export {Backups} orders/").Out.Contains(scene);
    }
}
