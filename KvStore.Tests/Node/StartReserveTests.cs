using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

[TestFixture]
internal sealed class StartReserveTests
{
    private const string Directory = "/data";
    private const long Second = 1_000_000_000;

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
        ReservedBytes(disk).ShouldBe(0);

        disk.CapacityBytes = long.MaxValue;
        StartReserve.Recreate(disk, Directory);
        ReservedBytes(disk).ShouldBe(8 << 20);
    }

    [Test]
    public void A_start_without_the_reserve_uses_the_ballast_of_the_store()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory($"{Directory}/store");
        using (var ballast = disk.Open($"{Directory}/store/{StorageEngine.BallastName}", FileOpenMode.CreateNew)) ballast.Allocate(1 << 20);
        disk.CapacityBytes = disk.UsedBytes;
        StartReserve.Release(disk, Directory);
        NodeIdentity.Open(disk, Directory, new Prng(1)).Starts.ShouldBe(1ul);
    }

    [Test]
    public void A_node_starts_again_and_again_while_another_program_takes_all_free_space()
    {
        using var cluster = new SimCluster(1).Led();
        cluster.Await(cluster.Put(1, "kept", "v")).Error.ShouldBeNull();
        for (var round = 0; round < 30; round++)
        {
            cluster.Kill(3);
            cluster.DiskOf(3).CapacityBytes = cluster.DiskOf(3).UsedBytes;
            cluster.Restart(3);
            cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(cluster.Told);
            cluster.World.RunFor(Second);
        }

        cluster.Await(cluster.Get(3, "kept")).Value.ShouldBe("v");
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));
    }

    private static long ReservedBytes(SimDisk disk)
    {
        using var file = disk.Open($"{Directory}/{StartReserve.FileName}", FileOpenMode.Read);
        return file.Length;
    }
}
