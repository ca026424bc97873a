using KvStore.Core.SnapshotFiles;
using KvStore.Daemon.Backup;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

internal sealed class SnapshotDirectoryTests
{
    private string _directory = null!;

    [SetUp]
    public void Create() => _directory = Directory.CreateTempSubdirectory("kvd-snapshots-").FullName;

    [TearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    /// <summary>What is not complete, is called otherwise, or comes from a wrong clock, is no snapshot of last night.</summary>
    [Test]
    public void The_newest_is_known_by_its_name()
    {
        var nowMs = new DateTimeOffset(2026, 12, 18, 12, 0, 0, TimeSpan.Zero).ToUnixTimeMilliseconds();
        var monitor = new BackupScan(_directory);
        new BackupScan(Path.Combine(_directory, "absent")).Read(nowMs, cluster: 9).SnapshotMs.ShouldBeNull();
        monitor.Read(nowMs, cluster: 9).SnapshotMs.ShouldBeNull();
        foreach (var name in (string[])[
            "kvd-20261218T030000Z.snapshot", "kvd-20261217T030000Z.snapshot", "kvd-20261218T040000Z.snapshot.part", "kvd-20990101T000000Z.snapshot",
            "kvd-20261399T030000Z.snapshot", "z"])
            File.WriteAllBytes(Path.Combine(_directory, name), SampleSnapshots.Link(100, 0, nowMs, ("k", "v")));
        monitor.Read(nowMs, cluster: 9).SnapshotMs.ShouldBe(nowMs - (9 * 3_600_000));
        monitor.Read(nowMs, cluster: 8).SnapshotMs.ShouldBeNull();

        File.WriteAllBytes(Path.Combine(_directory, "kvd-20261218T030000Z.snapshot"), SampleSnapshots.Link(100, 0, nowMs, ("k", "v"))[..^9]);
        monitor.Read(nowMs, cluster: 9).SnapshotMs.ShouldBe(nowMs - (33 * 3_600_000));
    }

    /// <summary>Root created the file, and the nightly job runs as another user. Without a warning, the disk would fill unnoticed.</summary>
    [Test]
    public void An_old_snapshot_that_cannot_be_read_is_named()
    {
        var (old, saved) = (Path.Combine(_directory, "kvd-20261217T030000Z.snapshot"), Path.Combine(_directory, "kvd-20261218T030000Z.snapshot"));
        foreach (var path in (string[])[old, saved]) File.WriteAllText(path, "");
        var warnings = new List<string>();
        new ChainPruning(saved, new SnapshotHead(1, 1, 1, 0, ""), warnings.Add).Run(keep: 1).ShouldBeEmpty();
        warnings.ShouldHaveSingleItem().ShouldStartWith($"kvctl: {old} is kept, because it cannot be read: ");
    }

    [Test]
    public void A_corrupt_snapshot_does_not_push_out_an_intact_one()
    {
        using var folder = new ChainFolder();
        folder.Snapshot("01:00");
        ChainFolder.Rot(folder.Snapshot("02:00"));
        var warnings = new List<string>();
        Prune(folder.Snapshot("03:00"), keep: 2, warnings.Add).ShouldBeEmpty();
        warnings.ShouldHaveSingleItem().ShouldContain("does not count");
    }

    [Test]
    public void A_snapshot_of_the_future_neither_goes_nor_pushes_out_another([Values(1, 2)] int keep)
    {
        using var folder = new ChainFolder();
        var (oldest, future, newest) = (folder.Snapshot("01:00"), folder.Snapshot("09:00"), folder.Snapshot("03:00"));
        Prune(newest, keep, Assert.Fail);
        (File.Exists(oldest), File.Exists(newest), File.Exists(future)).ShouldBe((keep == 2, true, true));
    }

    [Test]
    public void A_file_that_is_being_written_is_not_taken_for_a_leftover()
    {
        var (old, busy) = (Path.Combine(_directory, "kvd-20261217T030000Z.snapshot.part"), Path.Combine(_directory, "kvd-20261218T030000Z.snapshot.part"));
        File.WriteAllText(old, "");
        using (new FileStream(busy, FileMode.Create, FileAccess.Write, FileShare.None)) SnapshotDirectory.DeleteLeftovers(_directory, _ => { });
        Directory.GetFiles(_directory).ShouldBe([busy]);
    }

    private static List<DeletedChain> Prune(string newest, int keep, Action<string> warn) =>
        new ChainPruning(newest, SnapshotDirectory.HeadOf(newest, warn)!, warn).Run(keep);
}
