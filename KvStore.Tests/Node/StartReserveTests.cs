using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[TestFixture]
internal sealed class StartReserveTests
{
    private const string Directory = "/data";

    [Test]
    public void The_reserve_lets_a_node_start_on_a_full_disk()
    {
        var disk = new SimDisk(1);
        var first = NodeIdentity.Open(disk, Directory, new Prng(1));
        StartReserve.Recreate(disk, Directory);
        disk.CapacityBytes = disk.UsedBytes;
        Should.Throw<DiskException>(() => NodeIdentity.Open(disk, Directory, new Prng(1))).IsDiskFull.ShouldBeTrue();

        StartReserve.Release(disk, Directory);
        NodeIdentity.Open(disk, Directory, new Prng(1)).Boot.ShouldBeGreaterThan(first.Boot);
        StartReserve.Recreate(disk, Directory);
        disk.CapacityBytes = long.MaxValue;
        disk.FileExists($"{Directory}/{StartReserve.FileName}").ShouldBeTrue("what was written took the place of what had been");
    }

    [Test]
    public void The_reserve_stays_if_there_is_disk_space_and_the_node_runs_without_it_if_there_is_none()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        StartReserve.Recreate(disk, Directory);
        StartReserve.Release(disk, Directory);
        disk.FileExists($"{Directory}/{StartReserve.FileName}").ShouldBeTrue();

        disk.Delete($"{Directory}/{StartReserve.FileName}");
        disk.CapacityBytes = disk.UsedBytes + 1000;
        StartReserve.Recreate(disk, Directory);
        disk.FileExists($"{Directory}/{StartReserve.FileName}").ShouldBeFalse();
    }
}
