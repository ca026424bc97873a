using KvStore.Core.Io;
using KvStore.Core.Storage.Wal;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>Two lanes share the files of the supply: what the writer has taken is not touched any more.</summary>
[TestFixture]
internal sealed class SegmentSupplyTests
{
    private const int SegmentBytes = 16 << 10;
    private const string Directory = "/data/wal";

    [TestCase(true, TestName = "A_file_that_was_taken_is_not_replaced_by_a_segment_retired_before_it_has_its_own_name")]
    [TestCase(false, TestName = "A_file_that_was_taken_is_not_replaced_by_a_spare_made_before_it_has_its_own_name")]
    public void A_file_that_was_taken_stays_the_writers(bool retires)
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        var scheduler = new SimScheduler(1);
        using var supply = new SegmentSupply(disk, Directory, SegmentBytes, scheduler, scheduler, () => false, () => { }, e => throw e);
        supply.Replenish();
        scheduler.RunUntilIdle();
        supply.ReadyBytes.ShouldBe(SegmentBytes);
        var oldest = Write(disk, WalFormat.SegmentName(1), 0x01);

        // As in the writer's lane: the file is taken, written, synced and renamed, and the other lane need not wait for any of it.
        var taken = supply.Take(SegmentBytes, out _);
        using (var file = disk.Open(taken, FileOpenMode.ReadWrite)) file.Write(0, [0x02]);
        if (retires) supply.Retire(new Segment(1, oldest, SegmentBytes));
        else supply.Replenish();
        scheduler.RunUntilIdle();

        var path = Path.Combine(Directory, WalFormat.SegmentName(2));
        disk.Rename(taken, path);
        using var segment = disk.Open(path, FileOpenMode.Read);
        Span<byte> first = stackalloc byte[1];
        segment.Read(0, first).ShouldBe(1);
        first[0].ShouldBe((byte)0x02);
        supply.ReadyBytes.ShouldBe(SegmentBytes);
        disk.FileExists(Path.Combine(Directory, WalFormat.SpareName)).ShouldBeTrue("what is said to be ready is there");
    }

    [Test]
    public void Filling_leaves_the_disk_to_others_four_fifths_of_the_time()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        var scheduler = new SimScheduler(1);
        using var supply = new SegmentSupply(disk, Directory, 3 << 20, new ClockOfSlowDisk(), scheduler, () => false, () => { }, e => throw e);
        supply.Replenish();
        scheduler.RunUntilIdle();
        for (var steps = 1; steps < 3; steps++)
        {
            disk.Count(DiskCall.WriteBack).ShouldBe(4 * steps);
            supply.Replenish();
            scheduler.Advance((4 * ClockOfSlowDisk.StepNs) - 1);
            scheduler.RunUntilIdle();
            disk.Count(DiskCall.WriteBack).ShouldBe(4 * steps);
            supply.ReadyBytes.ShouldBe(0);
            scheduler.Advance(1);
            scheduler.RunUntilIdle();
        }

        supply.ReadyBytes.ShouldBe(3 << 20);
        disk.Count(DiskCall.DataSync).ShouldBe(1);
    }

    [Test]
    public void A_retired_segment_becomes_the_spare_although_one_is_being_filled()
    {
        const int bytes = 3 << 20;
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        var scheduler = new SimScheduler(1);
        using var supply = new SegmentSupply(disk, Directory, bytes, new ClockOfSlowDisk(), scheduler, () => false, () => { }, e => throw e);
        supply.Replenish();
        scheduler.RunUntilIdle();
        supply.Retire(new Segment(1, Write(disk, WalFormat.SegmentName(1), 0x01, bytes), bytes));
        scheduler.RunUntilIdle();

        supply.ReadyBytes.ShouldBe(bytes);
        disk.List(Directory).ShouldBe([WalFormat.SpareName]);
        using var spare = disk.Open(Path.Combine(Directory, WalFormat.SpareName), FileOpenMode.Read);
        Span<byte> first = stackalloc byte[1];
        spare.Read(0, first).ShouldBe(1);
        first[0].ShouldBe((byte)0x01);
    }

    [Test]
    public void A_recycled_segment_is_only_as_filled_as_it_was()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory(Directory);
        var time = new SimScheduler(1);
        using var supply = new SegmentSupply(disk, Directory, SegmentBytes, time, time, () => false, () => { }, e => throw e);
        supply.Retire(new Segment(1, Write(disk, WalFormat.SegmentName(1), 0x01), SegmentBytes) { FilledBytes = 4096 });
        time.RunUntilIdle();
        supply.Take(SegmentBytes, out var recycled);
        supply.Take(SegmentBytes, out var allocated);
        (recycled, allocated).ShouldBe((4096, 0));
    }

    private static IFile Write(SimDisk disk, string name, byte value, int bytes = SegmentBytes)
    {
        var file = disk.Open(Path.Combine(Directory, name), FileOpenMode.CreateNew);
        file.Allocate(bytes);
        file.Write(0, [value]);
        file.DataSync();
        disk.SyncDirectory(Directory);
        return file;
    }

    /// <summary>Between two looks at it, the disk has done one step.</summary>
    private sealed class ClockOfSlowDisk : IClock
    {
        public const long StepNs = 1_000_000;

        public long BootTimeNs => field += StepNs;

        public long WallMs => 0;
    }
}
