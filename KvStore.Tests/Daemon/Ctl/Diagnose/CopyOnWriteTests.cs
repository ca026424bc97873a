using KvStore.Daemon.Ctl.Diagnose.Doctor;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

internal sealed class CopyOnWriteTests
{
    [TestCase("btrfs", 1)]
    [TestCase("zfs", 1)]
    [TestCase("ext4", 0)]
    [TestCase("xfs", 0)]
    public void Doctor_names_file_systems_that_do_not_overwrite_in_place(string fileSystem, int complaints) =>
        Diagnosis.Of(new HostFacts { DataDirectory = "/data", FileSystem = fileSystem })
            .Count(complaint => complaint.What.StartsWith($"/data is on {fileSystem}", StringComparison.OrdinalIgnoreCase)).ShouldBe(complaints);
}
