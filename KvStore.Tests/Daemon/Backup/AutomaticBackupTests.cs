using KvStore.Core.Health;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Backup.Restoring;
using KvStore.Daemon.Ctl.Backup.Saving;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Daemon.Backup.ChainFolder;

namespace KvStore.Tests.Daemon.Backup;

/// <summary>
/// Who saves, what may be deleted, and what `check` says. A host is written as "RANK" or "RANK AGE", with the age of
/// its restore point in seconds.
/// </summary>
[Parallelizable]
internal sealed class AutomaticBackupTests
{
    private const ulong Cluster = 9;

    [TestCase("n1", "Ready", "Ready", "Ready")]
    [TestCase("n3", "Ready 9000", "Ready", "Ready 60")]
    [TestCase("n2", "down", "Ready", "Ready")]
    [TestCase("n2", "Failed 60", "Cramped", "None")]
    [TestCase("n3", "Cramped 60", "Cramped", "Ready")]
    [TestCase("n2", "Ready 60", "Copying", "Ready")]
    [TestCase("n2", "Ready 1", "None 60", "Copying")]
    [TestCase("n3", "None 200", "None", "Ready")]
    [TestCase(null, "None", "None 9000", "down")]
    public void One_member_saves(string? saver, params string[] hosts) =>
        (SaverChoice.Of(ClusterOf(hosts))?.Name).ShouldBe(saver);

    [TestCase(true, 1, "None")]
    [TestCase(true, 1, "exempt", "None")]
    [TestCase(true, 3_600, "Ready")]
    [TestCase(true, 3_600, "None 200000")]
    [TestCase(false, 60, "Ready")]
    [TestCase(false, 3_600, "Ready 60")]
    [TestCase(false, 3_600, "None 80000")]
    [TestCase(false, 3_600, "exempt", "exempt", "exempt")]
    public void Check_warns_of_data_without_a_recent_restore_point(bool warns, int uptime, params string[] hosts)
    {
        var check = MonitoringState.Of(ClusterOf(hosts, (ulong)uptime), snapshotAge: null, default);
        (check.Code, check.Line.Contains("restore point")).ShouldBe((warns ? 1 : 0, warns), check.Line);
    }

    [Test]
    public void Check_accepts_an_empty_cluster_without_backups() =>
        MonitoringState.Of(ClusterOf(["None"]), snapshotAge: null, default, isEmpty: true).Code.ShouldBe(0);

    [Test]
    public void The_oldest_chains_give_way_until_there_is_space()
    {
        using var folder = new ChainFolder();
        var chains = Automatic(folder, "01:00", "02:00", "03:00");
        ChainsOf(folder).GiveWay(() => File.Exists(chains[0])).ShouldHaveSingleItem().Increments.ShouldBe(1);
        chains.Select(File.Exists).ShouldBe([false, true, true]);
        Directory.GetFileSystemEntries(folder.Path, "*T010000Z*").ShouldBeEmpty();
    }

    [Test]
    public void The_last_good_chain_never_gives_way([Values] bool isNewestCorrupt)
    {
        using var folder = new ChainFolder();
        var chains = Automatic(folder, "01:00", "02:00", "03:00");
        if (isNewestCorrupt) Rot(new SnapshotChain(chains[2]).Increments[0].Path);
        ChainsOf(folder).GiveWay(() => true);
        chains.Select(File.Exists).ShouldBe([false, isNewestCorrupt, true]);
    }

    [Test]
    public void Chains_of_the_operator_and_of_another_cluster_stay()
    {
        using var folder = new ChainFolder();
        var manual = folder.Snapshot("00:30");
        var chains = Automatic(folder, "01:00", "02:00", "03:00");
        var successor = new AutomaticChains(folder.Path, Cluster + 1, Assert.Fail);
        successor.GiveWay(() => true).Concat(successor.Expire(long.MaxValue)).ShouldBeEmpty();

        ChainsOf(folder).Expire(Ms("02:00:30")).ShouldHaveSingleItem().Snapshot.ShouldBe(chains[0]);
        ChainsOf(folder).GiveWay(() => true).ShouldHaveSingleItem().Snapshot.ShouldBe(chains[1]);
        File.Exists(manual).ShouldBeTrue();
    }

    [TestCase(true, new[] { true, false, true, true })]
    [TestCase(false, new[] { true, true, true, true })]
    public void Automatic_chains_push_out_none_of_the_operator(bool isAutomatic, bool[] kept)
    {
        using var folder = new ChainFolder();
        string[] chains = [folder.Snapshot("00:30"), .. Automatic(folder, "01:00", "02:00", "03:00")];
        var head = SnapshotDirectory.HeadOf(chains[^1], Assert.Fail)!;
        new ChainPruning(chains[^1], head, Assert.Fail) { IsAutomatic = isAutomatic }.Run(keep: 2);
        chains.Select(File.Exists).ShouldBe(kept);
    }

    [Test]
    public void A_host_offers_itself_only_while_its_timer_runs()
    {
        using var folder = new ChainFolder();
        var scan = new BackupScan(folder.Path);
        new SaverMark(folder.Path, TimeProvider.System).Write(SaverRank.Ready);
        scan.Read(Ms("04:00"), Cluster).Report.ShouldBe(BackupReport.None with { Rank = SaverRank.Ready });
        File.SetLastWriteTimeUtc(folder.PathOf(SaverMark.FileName), DateTime.UtcNow - SaverMark.Lifetime);
        scan.Read(Ms("04:00"), Cluster).Report.ShouldBe(BackupReport.None);
    }

    [TestCase(true, "03:00", "Ready 60")]
    [TestCase(false, "01:02", "Ready 60")]
    [TestCase(false, "03:00", "Ready")]
    [TestCase(false, "03:00", "down")]
    public void A_former_saver_doubts_a_time_after_its_turn(bool doubts, string asked, string other)
    {
        using var folder = new ChainFolder();
        var head = SnapshotDirectory.HeadOf(Automatic(folder, "01:00")[0], Assert.Fail)!;
        var cluster = ClusterOf(["Ready", other]);
        var doubt = FormerSaver.DoubtOf(
            cluster, folder.Path, head with { ClusterId = cluster.Topology.ClusterId }, Ms("01:01"), Ms(asked));
        (doubt?.Cause.EndsWith("are on n2", StringComparison.Ordinal)).ShouldBe(doubts ? true : null);
    }

    [TestCase(true, "03:00", "02:00")]
    [TestCase(false, "01:02", "02:00")]
    [TestCase(false, "03:00", "00:30")]
    public void A_former_saver_knows_of_later_backups_after_the_cluster_is_lost(bool doubts, string asked, string noted)
    {
        using var folder = new ChainFolder();
        var head = SnapshotDirectory.HeadOf(Automatic(folder, "01:00")[0], Assert.Fail)!;
        new LaterBackup(Ms("01:30"), "a-longer-name").Write(folder.Path, head.ClusterId);
        new LaterBackup(Ms(noted), "n7").Write(folder.Path, head.ClusterId);
        new LaterBackup(Ms("02:30"), "n8").Write(folder.Path, head.ClusterId + 1);
        var doubt = FormerSaver.DoubtOf(ClusterOf([]), folder.Path, head, Ms("01:01"), Ms(asked));
        (doubt?.Cause.EndsWith("are on n7", StringComparison.Ordinal)).ShouldBe(doubts ? true : null);
    }

    [TestCase(true, "Failed", "Failed", "None")]
    [TestCase(false, "Failed", "Cramped", "None")]
    [TestCase(false, "None", "None", "None")]
    public void It_is_a_problem_at_once_if_no_member_can_save(bool isProblem, params string[] hosts) =>
        BackupProblem.Of(ClusterOf(hosts)).Any(problem => problem.What.Contains("each member")).ShouldBe(isProblem);

    private static AutomaticChains ChainsOf(ChainFolder folder) => new(folder.Path, Cluster, Assert.Fail);

    /// <summary>Each chain has an increment after one minute.</summary>
    private static string[] Automatic(ChainFolder folder, params string[] clocks) => Array.ConvertAll(clocks, clock =>
    {
        var snapshot = folder.Snapshot(clock);
        folder.Increment(Ms(clock) + 60_000);
        AutomaticChains.Add(snapshot);
        return snapshot;
    });

    private static ClusterHealth ClusterOf(string[] hosts, ulong uptime = 3_600)
    {
        var topology = Samples.Topology();
        return new ClusterHealth(topology, [.. topology.Members.Select(member => AnswerOf(member.Node))]);

        MemberAnswer AnswerOf(ushort node)
        {
            var words = (hosts.ElementAtOrDefault(node - 1) ?? "None").Split(' ');
            if (words is ["down"]) return Samples.Silent(topology, node);
            var report = words is ["exempt"] ? BackupState.Exempt.Report
                : BackupReport.None with { Rank = Enum.Parse<SaverRank>(words[0]) };
            if (words is [_, var age] && 1_000 * ulong.Parse(age) is var ageMs)
                report = report with { TimeMs = (ulong)Ms("12:00") - ageMs, AgeMs = ageMs };
            var answer = Samples.Answering(topology, node);
            return answer with
            {
                Status = answer.Status! with { Backup = report, UptimeMs = 1_000 * uptime, Sizes = [new(node, 10)] },
            };
        }
    }
}
