using KvStore.Daemon.Backup;
using KvStore.Tests.Protocol.Snapshots;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

public sealed class SnapshotDirectoryTests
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
        var monitor = new BackupMonitor(_directory);
        new BackupMonitor(Path.Combine(_directory, "absent")).NewestSnapshot(nowMs, cluster: 9).ShouldBeNull();
        monitor.NewestSnapshot(nowMs, cluster: 9).ShouldBeNull();
        foreach (var name in (string[])[
            "kvd-20261218T030000Z.snapshot", "kvd-20261217T030000Z.snapshot", "kvd-20261218T040000Z.snapshot.part", "kvd-20990101T000000Z.snapshot",
            "kvd-20261399T030000Z.snapshot", "z"])
            File.WriteAllBytes(Path.Combine(_directory, name), SnapshotFiles.Link(100, 0, nowMs, ("k", "v")));
        monitor.NewestSnapshot(nowMs, cluster: 9).ShouldBe(new DateTime(2026, 12, 18, 3, 0, 0, DateTimeKind.Utc));
        monitor.NewestSnapshot(nowMs, cluster: 8).ShouldBeNull();

        File.WriteAllBytes(Path.Combine(_directory, "kvd-20261218T030000Z.snapshot"), SnapshotFiles.Link(100, 0, nowMs, ("k", "v"))[..^9]);
        monitor.NewestSnapshot(nowMs, cluster: 9).ShouldBe(new DateTime(2026, 12, 17, 3, 0, 0, DateTimeKind.Utc));
    }

    /// <summary>Root created the file, and the nightly job runs as another user. Without a warning, the disk would fill unnoticed.</summary>
    [Test]
    public void An_old_snapshot_that_cannot_be_read_is_named()
    {
        var (old, saved) = (Path.Combine(_directory, "kvd-20261217T030000Z.snapshot"), Path.Combine(_directory, "kvd-20261218T030000Z.snapshot"));
        foreach (var path in (string[])[old, saved]) File.WriteAllText(path, "");
        var warnings = new List<string>();
        SnapshotDirectory.Thin(saved, clusterId: 1, keep: 1, warnings.Add);
        warnings.ShouldHaveSingleItem().ShouldStartWith($"kvctl: {old} is kept, because it cannot be read: ");
    }

    [Test]
    public void A_file_that_is_being_written_is_not_taken_for_a_leftover()
    {
        var (old, busy) = (Path.Combine(_directory, "kvd-20261217T030000Z.snapshot.part"), Path.Combine(_directory, "kvd-20261218T030000Z.snapshot.part"));
        File.WriteAllText(old, "");
        using (new FileStream(busy, FileMode.Create, FileAccess.Write, FileShare.None)) SnapshotDirectory.DeleteLeftovers(_directory, _ => { });
        Directory.GetFiles(_directory).ShouldBe([busy]);
    }
}
