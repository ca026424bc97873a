using KvStore.Tests.Processes;
using KvStore.Tests.Releases;
using KvStore.Tests.Tidy;

namespace KvStore.Tests.Qualification.Hosts;

/// <summary>The Debian package on a host that really boots. Two nodes on this machine complete its cluster.</summary>
internal sealed class BootPart : IPart
{
    private const string GuestEndpoint = $"{Guest.Address}:7400";
    private const string Backups = "/var/lib/kvd-snapshots";
    private const string Timers = "kvd-snapshot.timer kvd-snapshot-incremental.timer";

    private static string Prepared => Path.Combine(SourceFiles.Root, "out/qualify/boot");

    /// <summary>The programs and the package of the newest release, which prepare.sh builds.</summary>
    private static string Released => Path.Combine(Prepared, Release.Newest);

    public TimeSpan TimeLimit => TimeSpan.FromMinutes(45);

    public async Task RunAsync(Checks checks, string directory, CancellationToken stop)
    {
        using GuestPeer first = new("peer1", directory), second = new("peer2", directory);
        using var guest = new Guest(
            $"{Prepared}/tree", directory,
            [$"{Released}/kvd.deb", $"{Prepared}/current.deb", .. Configure(directory, first, second)]);
        var steps = new Steps(checks, guest, first, second);
        var writes = new AcknowledgedWrites(checks, steps.Install(), valueBytes: 64, stop);
        await steps.UpgradeAsync(writes);
        await steps.BackUpAsync(writes);
        await steps.RebootAsync(writes);
        await steps.CutPowerAsync(writes);
        checks.Summary = $"{writes.Count} acknowledged writes across an upgrade, a reboot and a power cut";
    }

    /// <summary>Returns the files that all nodes share. The long timeout suits an emulated processor.</summary>
    private static string[] Configure(string directory, GuestPeer first, GuestPeer second)
    {
        var (settings, secret) = ($"{directory}/kvd.conf", $"{directory}/cluster.secret");
        File.WriteAllText(secret, new ProcessRunner(KvdBinary.Ctl, "cluster", "new-secret").Output());
        File.SetUnixFileMode(secret, UnixFileMode.UserRead);
        File.WriteAllText(settings, $"""
            [cluster]
            members = {first.Endpoint}, {second.Endpoint}, {GuestEndpoint}
            partitions = 16
            [replication]
            heartbeat = 250ms
            timeout = 10s
            [storage]
            wal_segment = 4MiB
            """);
        return [settings, secret];
    }

    private sealed class Steps(Checks checks, Guest guest, GuestPeer first, GuestPeer second)
    {
        /// <summary>Forms a cluster of the release, and returns a connection string.</summary>
        public string Install()
        {
            guest.PowerOn();
            checks.Log($"booted {guest.Run(". /etc/os-release; echo $PRETTY_NAME, Linux $(uname -r)")}");
            guest.Run("dpkg -i /srv/kvd.deb");
            RequireUnit("the released package starts its unit", $"{Released}/kvd");
            guest.Run("""
                install -g kvd -m 640 /srv/cluster.secret /etc/kvd
                cp /srv/kvd.conf /etc/kvd
                systemctl restart kvd
                """);
            first.Start($"{Released}/kvd");
            second.Start($"{Released}/kvd");
            AwaitCluster();
            return Operate("token", "create", "writer", "--role", "write", "--all-keys");
        }

        public async Task UpgradeAsync(AcknowledgedWrites writes)
        {
            await writes.WriteAsync(100);
            await writes.CheckReplicaAsync("the release stores the writes", GuestEndpoint);
            var offset = guest.Log.Length;
            guest.Run("dpkg --force-confold -i /srv/current.deb");
            checks.Log("installed the current package");
            guest.AwaitLog("Started kvd.service", offset);
            RequireUnit("the node restarts into the new package by itself", KvdBinary.Path);
            foreach (var peer in (GuestPeer[])[first, second])
            {
                AwaitCluster();
                await writes.WriteAsync(50);
                peer.Stop();
                peer.Start(KvdBinary.Path);
            }

            AwaitCluster();
            Operate("cluster", "finalize-upgrade");
            await writes.CheckReplicaAsync("the guest has all writes after the upgrade", GuestEndpoint);
        }

        public async Task BackUpAsync(AcknowledgedWrites writes)
        {
            guest.Run("systemctl start kvd-snapshot.service");
            await writes.WriteAsync(50);
            var offset = guest.Log.Length;
            guest.Run("systemctl enable --now kvd-snapshot-incremental.timer");
            AwaitIncrement(offset);
            CheckBackup("the nightly unit's snapshot and the timer's increment have all writes", writes, Backups);

            // The timer stays enabled, so the next boot must start it.
            guest.Run($"""
                systemctl stop {Timers}
                install -d -o kvd /srv/remote
                echo REMOTE=:local:/srv/remote > /etc/default/kvd-snapshot
                systemctl restart kvd-snapshot-copy.service
                rm /etc/default/kvd-snapshot
                """);
            CheckBackup("the copy unit's remote has all writes", writes, "/srv/remote");
        }

        public async Task RebootAsync(AcknowledgedWrites writes)
        {
            var offset = guest.Log.Length;
            guest.Reboot();
            var isClean = guest.Log[offset..].Contains("kvd.service: Deactivated successfully");
            checks.Check("the shutdown stops the unit cleanly", isClean, guest.Journal);
            CheckBoot("a reboot");
            AwaitCluster();
            await writes.WriteAsync(100);
            await writes.CheckReplicaAsync("the guest has all writes after the reboot", GuestEndpoint);
        }

        /// <summary>
        /// One peer misses the writes, and the other stays down after them. So only the guest's disk has them.
        /// </summary>
        public async Task CutPowerAsync(AcknowledgedWrites writes)
        {
            second.Stop();
            await writes.WriteAsync(500, fault: guest.Kill);
            first.Kill();
            guest.PowerOn();
            CheckBoot("a power cut");
            second.Start(KvdBinary.Path);
            await writes.CheckReplicaAsync("the guest's disk has kept all writes in the power cut", GuestEndpoint);
            var offset = guest.Log.Length;
            first.Start(KvdBinary.Path);
            AwaitCluster();
            writes.CheckScrub("a scrub finds equal replicas", first.LocalSocket);
            AwaitIncrement(offset);
            CheckBackup("the timer continues the backups after the power cut", writes, Backups);
        }

        private void CheckBoot(string cause)
        {
            RequireUnit($"the unit starts by itself after {cause}", KvdBinary.Path);
            var timers = guest.Try($"systemctl is-active {Timers}").Out;
            checks.Check($"both timers are active after {cause}", timers == "active\nactive\n", timers);
        }

        /// <summary>Ends the part unless kvd.service is active, and its process has this program's version.</summary>
        private void RequireUnit(string claim, string program)
        {
            var unit = guest.Try("systemctl is-active kvd; /proc/$(systemctl show -P MainPID kvd)/exe --version");
            var version = new ProcessRunner(program, "--version").Output();
            if (!checks.Check(claim, unit.Out == $"active\n{version}", $"{unit}\n{guest.Journal}"))
                throw new InvalidOperationException("the remaining steps need the guest's node");
        }

        private void CheckBackup(string claim, AcknowledgedWrites writes, string folder) =>
            writes.CheckExport(claim, guest.Run($"""
                kvctl snapshot verify {folder} > /run/report 2>&1 &&
                  kvctl snapshot export {folder} {AcknowledgedWrites.Prefix} 2> /run/report || ! cat /run/report
                """));

        private void AwaitIncrement(int offset) => guest.AwaitLog("Finished kvd-snapshot-incremental.service", offset);

        private void AwaitCluster() => Eventually.Holds(
            () => Kvctl.Run(first.LocalSocket, "cluster", "status", "--json"), KvdCluster.IsWritable, Guest.Deadline);

        private string Operate(params string[] words) =>
            KvdCluster.Retry(() => first.LocalSocket, [.. words, "--timeout", "1m"]).Out.Trim();
    }
}
