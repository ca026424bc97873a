using KvStore.Daemon.Backup;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Backup;

internal sealed class CompleteFileTests
{
    private string _directory = null!;

    private string FilePath => Path.Combine(_directory, "s");

    [SetUp]
    public void Create() => _directory = Directory.CreateTempSubdirectory("kvd-complete-").FullName;

    [TearDown]
    public void Delete() => Directory.Delete(_directory, recursive: true);

    [Test]
    public void A_large_file_leaves_space_for_others()
    {
        using (var file = new CompleteFile(FilePath, spaceForOthersBytes: long.MaxValue))
        {
            Should.NotThrow(file.CheckSpace);
            file.Stream.Position = 16 << 20;
            Should.Throw<IOException>(file.CheckSpace).Message.ShouldContain($"the disk of '{Path.GetDirectoryName(FilePath)}'");
        }

        Directory.GetFiles(_directory).ShouldBeEmpty();
    }

    /// <summary>In a directory where others may write, the link would choose which file root overwrites.</summary>
    [TestCase("victim")]
    [TestCase("nowhere")]
    public void A_link_in_the_place_of_the_unfinished_file_is_not_followed(string target)
    {
        var victim = Path.Combine(_directory, "victim");
        File.WriteAllText(victim, "kept");
        File.CreateSymbolicLink(FilePath + ".part", Path.Combine(_directory, target));
        using (var file = new CompleteFile(FilePath))
        {
            file.Stream.Write("new"u8);
            file.Complete();
        }

        File.ReadAllText(victim).ShouldBe("kept");
        File.ReadAllText(FilePath).ShouldBe("new");
        Directory.GetFiles(_directory).Select(path => new FileInfo(path).LinkTarget).ShouldBe([null, null]);
    }

    [Test]
    public void A_name_that_is_taken_meanwhile_stays_with_its_file()
    {
        using (var file = new CompleteFile(FilePath))
        {
            Should.Throw<IOException>(() => new CompleteFile(FilePath)).Message.ShouldContain("another command is writing");
            File.WriteAllText(FilePath, "other");
            Should.Throw<IOException>(() => file.Complete());
        }

        File.ReadAllText(FilePath).ShouldBe("other");
        Directory.GetFiles(_directory).ShouldBe([FilePath]);
    }

    /// <summary>Like some SMB shares, /proc answers fsync with EINVAL.</summary>
    [Test]
    public void A_directory_that_cannot_be_synced_is_no_failure() => Should.NotThrow(() => CompleteFile.SyncDirectory("/proc"));

    [TestCase(95, false, Description = "ENOTSUP")]
    [TestCase(5, true, Description = "EIO")]
    [TestCase(28, true, Description = "ENOSPC")]
    public void An_error_of_the_disk_is_one(int error, bool isFailure) => CompleteFile.IsFailureOfDirectory(error).ShouldBe(isFailure);

    /// <summary>With large log segments, a node needs more free space than others, and would be full after each snapshot.</summary>
    [TestCase(0UL, 512)]
    [TestCase(256UL << 20, 512)]
    [TestCase(1UL << 30, 2048)]
    public void It_leaves_twice_what_the_node_on_the_same_disk_needs(ulong reserveBytes, int spaceMb)
    {
        using var file = new CompleteFile(FilePath);
        file.LeaveSpaceFor(reserveBytes);
        (file.SpaceForOthersBytes >> 20).ShouldBe(spaceMb);
    }
}
