using KvStore.Core.Health;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Diagnose.Doctor;

/// <summary>
/// Finds risks to a cluster, and to this host as a place to run a node. Failures that have already happened are reported by <see cref="ClusterHealth"/>, and
/// are not repeated.
/// </summary>
internal static class Diagnosis
{
    private const uint SlowSyncUs = 10_000;
    private const int LargeSkewMs = 500;
    private const long MinMemoryBytes = MemoryLimit.UsualBytes;
    private const long MinFiles = 65_536;
    private const long MuchSwapBytes = 16 << 20;

    /// <summary>Free disk space below this multiple of a node's reserve is reported.</summary>
    private const ulong LowSpaceFactor = 4;

    private static readonly string[] s_remoteFileSystems = ["nfs", "nfs4", "cifs", "smb3", "9p", "ceph", "fuse.sshfs", "fuse.glusterfs"];

    public static IEnumerable<DoctorFinding> Of(ClusterHealth cluster, DateTimeOffset now)
    {
        if (cluster.Level != HealthLevel.Healthy)
            yield return new($"The cluster is {cluster.Word}: {cluster.Sentence}", "'kvctl cluster status' says what to do.");
        if (UpgradeNews.HaltOf(cluster) is { } halt) yield return new(halt.What, halt.Advice);
        foreach (var finding in OfBackups(cluster, now)) yield return finding;
        foreach (var refused in RefusedToken.Of(cluster)) yield return new(refused, RefusedToken.Advice);
        if (OfAudit(cluster) is { } audit) yield return audit;
        foreach (var expiry in cluster.Expiries) yield return new(expiry.What, expiry.Advice);
        foreach (var warning in cluster.UsageWarnings) yield return new(warning.What, warning.Advice);
        foreach (var member in cluster.Members.Where(member => member.Findings.Contains(MemberHealth.SlowerDisk)))
            yield return new($"{member.Member.Name} {MemberHealth.SlowerDisk.What}", MemberHealth.SlowerDisk.Advice);
        if (cluster.Topology.IsPaused) yield return new(StatusDocument.Paused, StatusDocument.PausedAdvice);
        if (cluster.Topology.Restore.IsRunning) yield return new(StatusDocument.Restoring, StatusDocument.RestoringAdvice);
        foreach (var host in SharedHosts.Of(cluster.Topology))
            yield return new(host, $"{SharedHosts.Risk} Give each node a host of its own: see docs/how-to/run-on-one-host.md.");
        foreach (var member in cluster.Members.Where(member => member.IsReturnRefused))
            yield return new($"{member.Member.Name} stays absent, and has no current replicas", member.RebuildNote);
        foreach (var twin in ZoneNames.TwinsOf(cluster.Topology)) yield return new(twin.What, twin.Advice);
        foreach (var finding in LayoutDiagnosis.Of(cluster)) yield return finding;
        foreach (var member in cluster.Members)
            if (member.Status is { } status)
                foreach (var finding in Of(member, status)) yield return finding;
    }

    public static IEnumerable<DoctorFinding> Of(TokensReply access)
    {
        if (!access.IsSecured)
            yield return new(
                "The cluster is open: any client that reaches a node can write without a token or TLS",
                "See 'Secure an open cluster' in docs/how-to/secure.md.");
        if (access.Tokens.FirstOrDefault(token => token.Name == AccessToken.Anybody) is { Role: AccessRole.Write })
            yield return new(
                "Any client that reaches a node can write without a token",
                $"Give each client a token, and then run 'sudo kvctl token revoke {AccessToken.Anybody}'.");
        if (access.IsChangingKey)
        {
            yield return new(
                "The old cluster key is still valid", "When all clients have new connection strings, run 'sudo kvctl cluster rotate-key --finish'.");
        }
        else
        {
            foreach (var token in access.Tokens.Where(token => token.IsBeingReplaced))
                yield return new(
                    $"The old connection string of the token {token.Name} still works",
                    $"When its clients have the new one, run 'sudo kvctl token rotate {token.Name} --finish'.");
        }
    }

    /// <summary>Compares the secret file with the cluster's key. A missing file is no finding, because systemd may pass it as a credential.</summary>
    public static IEnumerable<DoctorFinding> OfSecret(string path, KeyPin cluster)
    {
        if (!File.Exists(path)) yield break;
        if (SecretFile.ProblemOf(path) is { } problem)
        {
            yield return new("This host could not rejoin after the loss of its disk", $"{HumanText.Capital(problem)}.");
            yield break;
        }

        using var key = TlsKey.Of(SecretFile.Read(path));
        if (key.Pin == cluster) yield break;
        yield return new(
            $"{path} has another secret than the cluster, so it admits no node",
            "Put the output of 'sudo kvctl cluster secret' into that file on all hosts, and into your backup.");
    }

    public static IEnumerable<DoctorFinding> Of(HostFacts host)
    {
        if (!host.HasService) yield break;
        if (!host.IsConfigurationValid)
            yield return new("kvd will not start again on this host, because its configuration is invalid", "'sudo kvd check-config' shows the error.");
        foreach (var slip in host.BackupSlips) yield return slip;
        if (!host.StartsAtBoot) yield return new("kvd does not start when this host boots", "Run 'sudo systemctl enable kvd'.");
        if (!host.IsClockSet)
            yield return new("The clock of this host is not synchronized", "Run 'sudo timedatectl set-ntp true'. If that is not supported, install chrony.");
        if (host.MemoryBytes < MinMemoryBytes) yield return new($"This host has {HumanText.Bytes((ulong)host.MemoryBytes)} of memory", "A node needs 2 GB.");
        if (host.FileSystem == "tmpfs")
            yield return new($"{host.DataDirectory} is in memory (tmpfs)", "A restart of the host erases this node's data. Mount a disk there.");
        if (s_remoteFileSystems.Contains(host.FileSystem))
        {
            yield return new(
                $"{host.DataDirectory} is on a network file system ({host.FileSystem})", "If the file server fails, so does this node. Use a local disk.");
        }

        if (CopyOnWrite.FindingOf(host) is { } copyOnWrite) yield return copyOnWrite;
        if (host.Node is not { } node)
        {
            yield return new(
                "kvd is not running on this host", $"Run 'sudo systemctl start {host.Unit}'. If it exits again, 'sudo journalctl -u {host.Unit}' says why.");
            yield break;
        }

        if (node.MemoryLimitBytes < MinMemoryBytes)
        {
            yield return new(
                $"The cgroup of kvd allows only {HumanText.Bytes((ulong)node.MemoryLimitBytes)} of memory",
                $"A node needs 2 GB. Raise MemoryMax and MemoryHigh ('sudo systemctl edit {host.Unit}'), or the limit of its slice or container.");
        }

        if (node.SwappedBytes > MuchSwapBytes)
            yield return new(
                $"{HumanText.Bytes((ulong)node.SwappedBytes)} of kvd's memory are in swap, and requests wait for the disk",
                $"Run 'sudo systemctl edit {host.Unit}', add MemorySwapMax=0 below [Service], and restart kvd.");
        if (node.MaxFiles < MinFiles)
            yield return new(
                $"kvd may open only {HumanText.Count(node.MaxFiles)} files, and so accepts fewer clients",
                $"Run 'sudo systemctl edit {host.Unit}', add LimitNOFILE={MinFiles} below [Service], and restart kvd.");
    }

    private static DoctorFinding? OfAudit(ClusterHealth cluster)
    {
        var alike = cluster.Members.Where(member => member.Status is not null)
            .GroupBy(member => member.Status!.AuditDigest, member => member.Member.Name).ToList();
        if (alike.Count < 2) return null;
        var values = alike.Select((nodes, at) =>
            $"{(nodes.Key == 0 ? "none" : alike[..at].Exists(other => other.Key != 0) ? "another" : "one value")} "
            + $"on {Spoken.And(nodes)}");
        return new(
            $"audit.prefixes differs, so the audit log misses accesses: {string.Join("; ", values)}",
            "Give all nodes the same value, and restart them. 'sudo kvd check-config' shows that of a host.");
    }

    private static IEnumerable<DoctorFinding> OfBackups(ClusterHealth cluster, DateTimeOffset now)
    {
        var problems = BackupProblem.Of(cluster).ToList();
        var age = SnapshotAge.Of(cluster, now);
        if (age > BackupDiagnosis.LatestSnapshot)
            yield return new(
                HumanText.Capital(SnapshotAge.Describe(age)),
                "On its host, 'sudo journalctl -u kvd-snapshot' says why there is no newer one.");
        if (age is null && problems.Count == 0 && !BackupDiagnosis.IsExempt(cluster))
            yield return new(
                HumanText.Capital(SnapshotAge.Describe(age)),
                cluster.Members.All(member => member.Status is not null)
                    ? $"Replication does not protect against accidental deletes. {BackupDiagnosis.NoneAdvice}"
                    : "Check again when all nodes are back: the unreachable ones may have snapshots.");
        foreach (var problem in problems) yield return new(problem.What, problem.Advice);
        if (BackupDiagnosis.LacksCopy(cluster)) yield return BackupDiagnosis.NoCopy;
        if (NewestRestorePoint.Of(cluster) is { Report.IsInconsistent: true } point
            && !BackupProblem.Mention(cluster, point))
            yield return new(
                point.Sentence,
                "It may have a write without an earlier one. "
                + "Save another snapshot: if that is not consistent, it says why.");
    }

    private static IEnumerable<DoctorFinding> Of(MemberHealth member, StatusReply status)
    {
        var name = member.Member.Name;
        var known = member.Findings.Select(finding => finding.State).ToHashSet();
        if (status.ReserveBytes > 0 && status.FreeBytes < LowSpaceFactor * status.ReserveBytes && !known.Contains(HealthState.Full))
            yield return new(
                $"{name} has only {HumanText.Bytes(status.FreeBytes)} of free disk space",
                $"With less than {HumanText.Bytes(status.ReserveBytes)}, it refuses writes. Free some disk space, or give it a larger disk.");
        if (status.FsyncP95Us > SlowSyncUs && !known.Contains(HealthState.Slow))
            yield return new(
                $"The disk of {name} needs {SpokenDuration.Of(TimeSpan.FromMicroseconds(status.FsyncP95Us))} to sync",
                "Every write waits for fsync. An SSD with power-loss protection needs less than 1 ms.");
        if (Math.Abs((long)status.SkewMs) > LargeSkewMs && !known.Contains(HealthState.WrongClock))
            yield return new(
                $"The clock of {name} is {SpokenDuration.Of(TimeSpan.FromMilliseconds(Math.Abs((long)status.SkewMs)))} "
                + $"{(status.SkewMs > 0 ? "ahead of" : "behind")} most others",
                "Synchronize all hosts with the same NTP servers.");
    }
}
