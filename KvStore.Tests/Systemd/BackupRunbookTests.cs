using System.Globalization;
using KvStore.Tests.Chaos.Nodes;
using KvStore.Tests.Daemon.Backup;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Systemd.SystemdCluster;

namespace KvStore.Tests.Systemd;

/// <summary>The backup guide and the runbook "Undo a mistake", with an operator's own timer and an S3 server.</summary>
[TestFixture]
[Parallelizable]
[RunsFirst]
[Slow]
internal sealed class BackupRunbookTests
{
    private const string Copy = HostBucket.Storage;
    private const string Variables = "/etc/default/kvd-snapshot";
    private const string CopyState = "/var/lib/kvd-snapshots/.copy.json";

    [Test]
    public void A_prefix_returns_under_load_and_the_cluster_returns_from_the_copy()
    {
        if ((BlockedReason() ?? (SystemTool.Exists("rclone") ? null : "rclone is not installed")) is { } reason) Assert.Ignore(reason);
        CurrentRclone.Require();
        var secret = Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(32));
        string archive, shop;
        long destroyedAt;
        using (var cluster = new SystemdCluster())
        {
            var host = Deploy(cluster, secret);
            host.Run("seq 100 | sed 's/.*/K&=&/' | kvctl import - --format env --prefix {shop}/; kvctl put {shop}/env/PORT 80");
            shop = host.Run("kvctl export {shop}/");
            StartLoadAndBackups(host);
            UndoDeletion(host, "Restore from a backup", shop);
            host.Run("kvctl history enable {shop}/");
            UndoDeletion(host, "Roll back", shop);

            UpgradeRclone(host);
            AwaitCopy(host);
            host.Run("systemctl is-active writer; systemctl is-active kvd-snapshot.timer");
            cluster.Hosts[1].Try("kvctl cluster status").Out.ShouldMatch("The newest restore point is .* old, on host1.");
            cluster.Hosts[1].Try("kvctl cluster status").Out.ShouldContain("copy of the backups of host1 is ");
            archive = host.Run($"tar -cz -C {Copy} . | base64");

            // This is the worst case: the hosts die just before the next copy arrives.
            AwaitCopy(host);
            destroyedAt = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        }

        using var rebuilt = new SystemdCluster();
        var first = Deploy(rebuilt, secret);
        first.Run($"mkdir -p {Copy}; base64 -d | tar -xz -C {Copy}", archive);
        HostBucket.Start(first);
        var guide = File.ReadLines(Path.Combine(SourceFiles.Root, "docs/how-to/back-up-and-restore.md"));
        var steps = guide.Where(line => line.StartsWith("   sudo ", StringComparison.Ordinal));
        first.Run(string.Join('\n', steps).Replace("sudo ", "")).ShouldContain("Consistent as of");
        first.Run($"{HostBucket.Rclone} --config {HostBucket.Config} copy vault: /tmp/again");
        first.Run("diff -r /tmp/again /var/tmp/kvd-restore");
        first.Run("kvctl export {shop}/").ShouldBe(shop);
        var numbers = first.Run("kvctl export n/ | jq -r '.key.utf8[2:]' | sort -n").Split('\n');
        numbers.ShouldBe(Enumerable.Range(1, numbers.Length).Select(number => $"{number}"));
        var missingSeconds = destroyedAt - long.Parse(first.Run($"kvctl get n/{numbers[^1]}"), CultureInfo.InvariantCulture);
        TestContext.Out.WriteLine($"{numbers.Length} writes are restored, and the last {missingSeconds} s are missing");
        missingSeconds.ShouldBeLessThanOrEqualTo(70);
    }

    private static void AwaitCopy(SystemdHost host)
    {
        var now = host.Run("date -u +%FT%T.%3NZ");
        Eventually.Holds(() =>
            host.Try($"kvctl cluster status --json | jq -e '.backup_copy > \"{now}\"'").ExitCode == 0, what: "a newer copy has succeeded");
    }

    /// <summary>Without its state, the next run also compares and verifies what the other rclone has uploaded.</summary>
    private static void UpgradeRclone(SystemdHost host)
    {
        Eventually.Holds(() =>
            host.Try("kvctl cluster status --json | jq -e .backup_copy").ExitCode == 0, what: "the system's rclone has copied");
        host.Run($"ln -s {HostBucket.Rclone} /usr/local/bin/rclone; systemctl stop kvd-snapshot-copy; rm {CopyState}");
    }

    private static void TryVariables(SystemdHost host)
    {
        const string Reset = "systemctl stop kvd-snapshot-copy; systemctl reset-failed";
        foreach (var slip in (string[])["export REMOTE=vault:", "REMOTE=vault:\nREMOTE_KEEP=30 # days"])
        {
            host.Install(Variables, $"{slip}\n");
            host.Run($"{Reset}; rm -f {CopyState}; systemctl start --no-block kvd-snapshot-copy");
            Eventually.Holds(
                () => host.Try($"jq -e .has_failed {CopyState}").ExitCode == 0,
                what: "the failure is recorded");
            Eventually.Holds(
                () => host.Try("kvctl check").Out.Contains("the last attempt has failed"),
                what: "check reports it");
            host.Try("kvctl doctor").Out.ShouldContain($"of {Variables}, systemd");
        }

        foreach (var off in (string[])["# REMOTE=vault:\nREMOTE_KEEP=9", "REMOTE=vault:\nREMOTE="])
        {
            host.Install(Variables, $"{off}\n");
            host.Run($"{Reset}; systemctl start kvd-snapshot-copy; test ! -e {CopyState}; {Reset}");
        }
    }

    private static SystemdHost Deploy(SystemdCluster cluster, string secret)
    {
        cluster.Boot();
        foreach (var host in cluster.Hosts) host.Run("systemctl mask kvd-snapshot-auto.timer");
        cluster.Bootstrap(secret);
        return cluster.Hosts[0];
    }

    private static void StartLoadAndBackups(SystemdHost host)
    {
        const string Units = "/etc/systemd/system";
        host.Run("systemctl start kvd-snapshot-copy; systemctl show -P ActiveState kvd-snapshot-copy")
            .ShouldBe("inactive", "without a remote, the unit is skipped");
        host.Run("install -d -o kvd -g kvd -m 750 /var/lib/kvd-snapshots");
        TryVariables(host);
        HostBucket.Start(host);
        host.Install(Variables, "REMOTE=vault:\n");
        host.Install("/usr/local/bin/writer", "n=1\nwhile kvctl put n/$n $(date +%s) --quiet --timeout 30s; do n=$((n + 1)); sleep 0.02; done\n");
        host.Install($"{Units}/writer.service", "[Service]\nExecStart=/bin/sh /usr/local/bin/writer\n");
        host.Run("systemctl daemon-reload; systemctl start writer kvd-snapshot-incremental.service");

        // The timer must be able to continue a chain to which root has added.
        host.Run("kvctl snapshot save --incremental /var/lib/kvd-snapshots");
        host.Run("find /var/lib/kvd-snapshots ! -user kvd").ShouldBeEmpty();
        host.Run("systemctl enable --now kvd-snapshot-incremental.timer");
    }

    private static void UndoDeletion(SystemdHost host, string section, string shop)
    {
        var before = host.Run("date '+%F %T.%3N'");
        host.Run("kvctl delete --prefix {shop}/");
        host.Run("kvctl export {shop}/").ShouldBeEmpty();
        var runbook = File.ReadAllText(Path.Combine(SourceFiles.Root, "docs/runbooks/undo-a-mistake.md"));
        var lines = runbook.Split($"\n## {section}\n")[1].Split("\n## ")[0].Split('\n');
        foreach (var line in lines.Where(line => line.StartsWith("   sudo ", StringComparison.Ordinal)))
            host.Run(line.Replace("sudo ", "").Replace("14:31", $"'{before}'"));
        host.Run("kvctl export {shop}/").ShouldBe(shop);
    }
}
