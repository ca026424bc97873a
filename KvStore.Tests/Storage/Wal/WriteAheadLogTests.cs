using System.Buffers;
using System.Runtime.InteropServices;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

[TestFixture]
[NonParallelizable]
internal sealed class WriteAheadLogTests
{
    private static readonly PartitionId P1 = new(1);

    [Test]
    public void Everything_that_gathers_during_a_sync_goes_out_in_one_batch()
    {
        var wal = Opened();
        for (ulong i = 1; i <= 10; i++) wal.Submit(WalHarness.Entry(1, 1, i, "AB"));
        wal.Log!.Durable.ShouldBe(Lsn.Zero);
        wal.Log.PendingBytes.ShouldBeGreaterThan(0);
        wal.Log.OldestPendingSinceNs.ShouldBe(wal.Scheduler.BootTimeNs);

        var syncs = wal.Disk.Count(DiskCall.DataSync);
        var writes = wal.Disk.Count(DiskCall.Write);
        while (wal.Listener.Durable == Lsn.Zero) wal.Scheduler.RunOne().ShouldBeTrue();

        wal.Listener.Durable.ShouldBe(new Lsn(10));
        wal.Listener.LargestBatchRecords.ShouldBe(10);
        wal.Log.Statistics.Batches.ShouldBe(1);
        wal.Log.PendingBytes.ShouldBe(0);
        wal.Log.OldestPendingSinceNs.ShouldBe(0);
        (wal.Disk.Count(DiskCall.DataSync) - syncs).ShouldBeLessThanOrEqualTo(2, "one for the batch, and perhaps the spare's");
        (wal.Disk.Count(DiskCall.Write) - writes).ShouldBeLessThanOrEqualTo(2);
    }

    [Test]
    public void An_entry_can_be_read_while_it_is_pending_and_after_it_is_on_the_disk()
    {
        var wal = Opened();
        var (_, addresses) = wal.Submit(WalHarness.Entry(1, 3, 1, "0102"), WalHarness.Entry(2, 3, 1, new string('7', 20_000)));
        Read(wal, addresses[0], 1, 1).ShouldBe("0102");
        wal.Scheduler.RunUntilIdle();
        Read(wal, addresses[0], 1, 1).ShouldBe("0102");
        Read(wal, addresses[1], 2, 1).ShouldBe(new string('7', 20_000));
        Should.Throw<CorruptionException>(() => Read(wal, addresses[0], 1, 2));
        Should.Throw<CorruptionException>(() => Read(wal, addresses[0], 2, 1));
        Should.Throw<CorruptionException>(() => Read(wal, new WalAddress(addresses[0].Value + 1), 1, 1));
        Should.Throw<ArgumentException>(() => Read(wal, new WalAddress(addresses[0].Value + (1UL << 32)), 1, 1));
    }

    [Test]
    public void An_entry_is_read_although_the_disk_has_lost_the_next_one()
    {
        var wal = Opened();
        var (_, addresses) = wal.Submit(WalHarness.Entry(1, 3, 1, "0102"), WalHarness.Entry(1, 3, 2, new string('7', 4_000)));
        wal.Scheduler.RunUntilIdle();
        wal.Disk.LoseSector(SegmentPath(1), addresses[1].Offset + 600);
        Read(wal, addresses[0], 1, 1).ShouldBe("0102");
        Should.Throw<DiskException>(() => Read(wal, addresses[1], 1, 2));
    }

    [Test]
    public void A_corrupt_record_is_never_returned()
    {
        var wal = Opened();
        var (_, addresses) = wal.Submit(WalHarness.Entry(1, 3, 1, new string('A', 6_000)));
        wal.Scheduler.RunUntilIdle();
        for (var at = 0; at < WalRecordHeader.Bytes + WalRecordHeader.EntryPrefixBytes + 3_000; at++)
        {
            // Corruption of the term shows only in the checksum, as the data's does.
            if (at is >= WalRecordHeader.Bytes and < WalRecordHeader.Bytes + 8) at += 8;
            wal.Disk.FlipBit(SegmentPath(1), addresses[0].Offset + at, at % 8);
            Should.Throw<CorruptionException>(() => Read(wal, addresses[0], 1, 1), $"byte {at}");
            wal.Disk.FlipBit(SegmentPath(1), addresses[0].Offset + at, at % 8);
        }

        Read(wal, addresses[0], 1, 1).ShouldBe(new string('A', 6_000));
    }

    [Test]
    public void A_submission_larger_than_a_segment_gets_one_of_its_own()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"));
        wal.Submit(WalHarness.Entry(1, 1, 2, new string('B', 600_000)), WalHarness.Entry(1, 1, 3, "03"));
        wal.Submit(WalHarness.Entry(1, 1, 4, "04"));
        wal.Scheduler.RunUntilIdle();
        wal.Listener.Durable.ShouldBe(new Lsn(4));
        Reopened(wal).Replayed.Groups[1].Log.Count.ShouldBe(4);
    }

    /// <summary>A caller that keeps the data of a large entry has the log's own copy: what is logged before and after it must leave that alone.</summary>
    [Test]
    public void The_data_of_a_large_entry_is_unchanged_by_later_appends([Values(20_000, 3 << 20)] int bytes)
    {
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = 4 << 20 } };
        wal.Open();
        var buffer = new WalWriteBuffer();
        var addresses = new WalAddress[100];
        var data = new byte[bytes];
        var kept = new List<ReadOnlyMemory<byte>>();
        var places = new List<WalAddress>();
        for (ulong i = 0; i < 10; i++)
        {
            data.AsSpan().Fill((byte)(i + 1));
            kept.Add(buffer.AddLargeEntry(P1, new Term(1), new LogIndex((100 * i) + 1), data));
            for (ulong small = 2; small <= 100; small++) buffer.AddEntry(P1, new Term(1), new LogIndex((100 * i) + small), new byte[100]);
            wal.Log!.Submit(buffer, addresses);
            places.Add(addresses[0]);
            if (i % 3 == 0) wal.Scheduler.RunUntilIdle();
        }

        wal.Scheduler.RunUntilIdle();
        for (var i = 0; i < kept.Count; i++)
        {
            kept[i].Length.ShouldBe(bytes);
            kept[i].Span.IndexOfAnyExcept((byte)(i + 1)).ShouldBe(-1);
            var read = new ArrayBufferWriter<byte>();
            wal.Log!.Read(places[i], P1, new LogIndex((100 * (ulong)i) + 1), read).ShouldBe(bytes);
            read.WrittenSpan.SequenceEqual(kept[i].Span).ShouldBeTrue();
        }
    }

    [TestCase(0, true)]
    [TestCase(1, false)]
    [TestCase(-1, false)]
    public void A_large_entry_is_not_copied_if_it_stands_where_the_log_wants_it(int off, bool isKept)
    {
        const int bytes = 1_000_000;
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = 4 << 20 } };
        wal.Open();
        var data = new byte[bytes];
        new Prng(1).Fill(data);
        var array = WalWriteBuffer.NewLarge(bytes + 1);
        array.AsSpan().Clear();
        var place = array.AsSpan(WalWriteBuffer.LargeDataAt + off, bytes);
        data.CopyTo(place);
        var buffer = new WalWriteBuffer();
        var kept = buffer.AddLargeEntry(P1, new Term(1), new LogIndex(1), place, array);
        var addresses = new WalAddress[1];
        wal.Log!.Submit(buffer, addresses);
        wal.Scheduler.RunUntilIdle();

        MemoryMarshal.TryGetArray(kept, out var segment).ShouldBeTrue();
        ReferenceEquals(segment.Array, array).ShouldBe(isKept);
        kept.Span.SequenceEqual(data).ShouldBeTrue();
        array.AsSpan(WalWriteBuffer.LargeDataAt + off, bytes).SequenceEqual(data).ShouldBeTrue();
        var read = new ArrayBufferWriter<byte>();
        wal.Log!.Read(addresses[0], P1, new LogIndex(1), read).ShouldBe(bytes);
        read.WrittenSpan.SequenceEqual(data).ShouldBeTrue();
    }

    [Test]
    public void Segments_over_the_budget_are_recycled_only_when_their_entries_are_applied()
    {
        var wal = Opened();
        var (_, first) = wal.Submit(WalHarness.HardState(2, 5, 1, 0), WalHarness.Entry(1, 5, 1, "01"));
        FillSegments(wal, 6);
        wal.Listener.Recycled.ShouldBeEmpty();
        wal.Listener.PinnedBy.ShouldBe([P1]);
        wal.Log!.SizeBytes.ShouldBeGreaterThan(wal.Options.RetentionBytes);

        wal.SetApplied(P1, new LogIndex(28));
        wal.Scheduler.RunUntilIdle();
        wal.Log.SizeBytes.ShouldBeLessThanOrEqualTo(wal.Options.RetentionBytes);
        wal.Listener.Recycled[P1].Value.ShouldBeLessThanOrEqualTo(28UL);
        wal.Log.Read(first[1], P1, new LogIndex(1), new ArrayBufferWriter<byte>()).ShouldBe(-1);

        Reopened(wal).Report!.FirstLsn.ShouldBeGreaterThan(new Lsn(3));
        wal.Replayed.Groups[2].HardState.ShouldBe(new HardStateRecord(new Term(5), 1, LogIndex.Zero));
    }

    [Test]
    public void On_a_full_disk_the_log_writes_on_in_segments_it_would_have_kept()
    {
        var wal = Opened();
        FillSegments(wal, 1);
        wal.Disk.CapacityBytes = wal.Disk.UsedBytes;
        FillSegments(wal, 1);
        wal.Log!.Statistics.SegmentsRecycled.ShouldBe(0);
        wal.Log.ReservedBytes.ShouldBeLessThan(wal.Options.SegmentBytes);

        wal.SetApplied(P1, new LogIndex(1000));
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBe(1);
        wal.Log.ReservedBytes.ShouldBeGreaterThanOrEqualTo(wal.Options.SegmentBytes);
        FillSegments(wal, 10);
        wal.Log.ReservedBytes.ShouldBeGreaterThanOrEqualTo(wal.Options.SegmentBytes);
        wal.Listener.Failure.ShouldBeNull();
    }

    /// <summary>The budget says how much may be kept for others, not how much must be: on a small disk no write would succeed again.</summary>
    [Test]
    public void While_the_disk_lacks_space_the_log_gives_up_as_much_as_is_missing()
    {
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = 64 << 10, RetentionBytes = 1 << 20, MaxBatchBytes = 16 << 10 } };
        wal.Open();
        FillSegments(wal, 4);
        wal.SetApplied(P1, new LogIndex(1000));
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Statistics.SegmentsRecycled.ShouldBe(0);
        var free = wal.Disk.FreeBytes("/");

        wal.Log.SetMissingSpace(wal.Options.SegmentBytes);
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBe(1);
        wal.Disk.FreeBytes("/").ShouldBe(free + wal.Options.SegmentBytes);

        wal.Log.SetMissingSpace(100 * wal.Options.SegmentBytes);
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBeGreaterThan(1);
        FillSegments(wal, 1);
        wal.Listener.Failure.ShouldBeNull();
    }

    [Test]
    public void Wanted_entries_and_detached_writes_pin_their_segment_until_released()
    {
        var wal = Opened();
        var (detached, _) = wal.Submit(new WalRecord(WalRecordType.DetachedWrite, new PartitionId(3), [7, 1, 0], "DD"), WalHarness.Entry(1, 1, 1, "01"));
        wal.Log!.SetWanted(P1, new LogIndex(1));
        FillSegments(wal, 6);
        wal.SetApplied(P1, new LogIndex(1000));
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBe(0);

        wal.Log.SetWanted(P1, null);
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBe(0);

        wal.Submit(new WalRecord(WalRecordType.DetachedRelease, new PartitionId(3), [detached.Value], ""));
        wal.Scheduler.RunUntilIdle();
        wal.SetApplied(P1, new LogIndex(1001));
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBeGreaterThan(0);
    }

    [Test]
    public void Entries_that_are_written_again_at_the_end_let_the_segments_between_go()
    {
        var wal = Opened();
        wal.Submit([.. Enumerable.Range(1, 10).Select(i => WalHarness.Entry(2, 1, (ulong)i, $"{i:X2}"))]);
        wal.SetApplied(new PartitionId(2), new LogIndex(4));
        FillSegments(wal, 6);
        wal.SetApplied(P1, new LogIndex(1000));
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Statistics.SegmentsRecycled.ShouldBe(0);
        wal.Listener.PinnedBy.ShouldContain(new PartitionId(2));

        var (_, addresses) = wal.Submit(
            [new WalRecord(WalRecordType.Truncate, new PartitionId(2), [5], ""),
                .. Enumerable.Range(5, 6).Select(i => WalHarness.Entry(2, 1, (ulong)i, $"{i:X2}"))]);
        wal.Scheduler.RunUntilIdle();
        wal.SetApplied(P1, new LogIndex(1001));
        wal.Scheduler.RunUntilIdle();
        wal.Log.SizeBytes.ShouldBeLessThanOrEqualTo(wal.Options.RetentionBytes);
        wal.Listener.Recycled[new PartitionId(2)].ShouldBe(new LogIndex(4));
        Read(wal, addresses[1], 2, 5).ShouldBe("05");
        Reopened(wal);
        for (ulong i = 5; i <= 10; i++) wal.Replayed.Groups[2].Log[i].Data.ShouldBe($"{i:X2}");
    }

    [TestCase(WalRecordType.Truncate, 1UL)]
    [TestCase(WalRecordType.AppliedSnapshot, 500UL)]
    [TestCase(WalRecordType.PartitionDropped, 0UL)]
    public void Entries_that_the_log_itself_gives_up_pin_nothing(WalRecordType type, ulong number)
    {
        var wal = Opened();
        FillSegments(wal, 6);
        wal.Submit(type switch
        {
            WalRecordType.Truncate => new WalRecord(type, P1, [number], ""),
            WalRecordType.AppliedSnapshot => new WalRecord(type, P1, [number, 1], ""),
            _ => new WalRecord(type, P1, [], ""),
        });
        wal.Scheduler.RunUntilIdle();
        wal.Log!.SetApplied(new PartitionId(9), new LogIndex(1));
        wal.Scheduler.RunUntilIdle();
        wal.Log.Statistics.SegmentsRecycled.ShouldBeGreaterThan(0);
        wal.Listener.Recycled.ShouldNotContainKey(P1);
    }

    [Test]
    public void An_idle_log_marks_itself_durable_once_and_a_clean_stop_leaves_nothing_to_copy()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"));
        wal.Scheduler.RunUntilIdle();
        var writes = wal.Disk.Count(DiskCall.Write);
        for (var i = 0; i < 5; i++)
        {
            wal.Scheduler.Advance(wal.Options.IdleMarkDelayNs);
            wal.Scheduler.RunUntilIdle();
        }

        (wal.Disk.Count(DiskCall.Write) - writes).ShouldBe(1);
        wal.Submit(WalHarness.Entry(1, 1, 2, "02"));
        wal.Log!.Stop();
        Should.Throw<ObjectDisposedException>(() => wal.Submit(WalHarness.Entry(1, 1, 3, "03")));
        wal.Disk = wal.Disk.Crash();
        wal.Open();
        wal.Report!.LastLsn.ShouldBe(new Lsn(2));
        wal.Replayed.Groups[1].Addresses[2].Segment.ShouldBe(1UL);
    }

    [Test]
    public void Batches_that_may_be_only_in_the_page_cache_are_rewritten_before_the_log_opens()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"));
        wal.Scheduler.RunUntilIdle();
        wal.Disk = wal.Disk.Kill();
        wal.Open();
        wal.Replayed.Groups[1].Addresses[1].Segment.ShouldBe(2UL);
        Read(wal, wal.Replayed.Groups[1].Addresses[1], 1, 1).ShouldBe("01");
        wal.Log!.Durable.ShouldBe(new Lsn(1));
    }

    [Test]
    public void A_truncated_tail_never_comes_back()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"));
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Stop();
        wal.Open();
        wal.Submit(WalHarness.Entry(1, 1, 2, "AA"));
        wal.Scheduler.RunUntilIdle();
        var path = SegmentPath(2);
        var whole = wal.Disk.Content(path);

        wal.Disk.FlipBit(path, 2 * WalFormat.PageBytes + 60, 1);
        wal.Disk = wal.Disk.Clone();
        wal.Open();
        wal.Report!.LastLsn.ShouldBe(new Lsn(1));
        wal.Report.TornBytes.ShouldBeGreaterThan(0);
        wal.History.RemoveAt(1);
        wal.Submit(WalHarness.Entry(1, 2, 2, "BB"));
        wal.Scheduler.RunUntilIdle();

        wal.Disk.SetContent(path, whole);
        wal.Disk = wal.Disk.Clone();
        wal.Open();
        wal.Replayed.Groups[1].Log[2].Data.ShouldBe("BB");
    }

    [Test]
    public void Another_nodes_files_are_refused_untouched()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"));
        wal.Log!.Stop();
        var before = wal.Disk.Clone();
        WalIdentity[] others =
        [
            WalHarness.Identity with { ClusterId = 5 }, WalHarness.Identity with { Node = new NodeId(8) }, WalHarness.Identity with { Incarnation = 9 },
        ];
        foreach (var other in others)
        {
            var refused = Should.Throw<WalRefusedException>(() => WriteAheadLog.Open(
                wal.Disk, WalHarness.UsualDirectory, wal.Options, other, wal.Random, wal.Scheduler, wal.Scheduler, wal.Listener, new WalModel()));
            refused.Message.ShouldContain(WalHarness.Identity.ToString());
            refused.Message.ShouldContain(other.ToString());
        }

        SameFiles(wal.Disk, before);
    }

    [Test]
    public void A_newer_format_is_refused_with_both_versions()
    {
        var wal = Opened();
        wal.Log!.Stop();
        wal.Disk.FlipBit(SegmentPath(1), 8, 1);
        Should.Throw<WalRefusedException>(wal.Open).Message.ShouldContain("version 3; this release knows version 1");
    }

    /// <summary>A record that this release does not understand would be lost by a start: here the effect of an entry.</summary>
    [Test]
    public void A_record_of_unknown_type_refuses_the_start_and_changes_nothing()
    {
        var wal = Opened();
        wal.Submit(WalHarness.Entry(1, 1, 1, "01"), new WalRecord((WalRecordType)9, new PartitionId(1), [1], ""));
        wal.Log!.Stop();
        var before = wal.Disk.Clone();
        Should.Throw<WalRefusedException>(wal.Open).Message.ShouldContain("type 9 at LSN 2, which this release does not know: install the newer release");
        SameFiles(wal.Disk, before);
    }

    [Test]
    public void The_operations_of_a_detached_write_are_read_by_its_time()
    {
        var wal = Opened();
        var buffer = new WalWriteBuffer();
        buffer.AddDetachedWrite(P1, 7, new LogIndex(3), 0, [1, 2, 3]);
        var addresses = new WalAddress[1];
        wal.Log!.Submit(buffer, addresses);
        for (var i = 0; i < 2; i++)
        {
            var data = new System.Buffers.ArrayBufferWriter<byte>();
            wal.Log.ReadDetachedWrite(addresses[0], P1, 7, data).ShouldBe(3);
            data.WrittenSpan.ToArray().ShouldBe([1, 2, 3]);
            Should.Throw<KvStore.Core.Io.CorruptionException>(() => wal.Log.ReadDetachedWrite(addresses[0], P1, 8, data))
                .Message.ShouldContain("detached write 8 of p1");
            wal.Scheduler.RunUntilIdle(); // the second time from the disk
        }
    }

    [Test]
    public void Submitting_allocates_nothing()
    {
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = 4 << 20 } }; // Each segment is planned once, in 32 bytes.
        wal.Open();
        var buffer = new WalWriteBuffer();
        var addresses = new WalAddress[16];
        var data = new byte[100];
        long allocated = 0;
        for (ulong round = 0; round < 200; round++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            for (ulong i = 1; i <= 16; i++) buffer.AddEntry(P1, new Term(1), new LogIndex(round * 16 + i), data);
            wal.Log!.Submit(buffer, addresses);
            if (round >= 100) allocated += GC.GetAllocatedBytesForCurrentThread() - before;
            wal.Scheduler.RunUntilIdle();
        }

        allocated.ShouldBe(0);
    }

    internal static void SameFiles(SimDisk disk, SimDisk before)
    {
        var names = disk.List(WalHarness.UsualDirectory);
        names.ShouldBe(before.List(WalHarness.UsualDirectory));
        foreach (var path in names.Select(name => $"{WalHarness.UsualDirectory}/{name}"))
            disk.Content(path).AsSpan().SequenceEqual(before.Content(path)).ShouldBeTrue(path);
    }

    internal static string SegmentPath(ulong number) => $"{WalHarness.UsualDirectory}/{WalFormat.SegmentName(number)}";

    private static WalHarness Opened()
    {
        var wal = new WalHarness(1);
        wal.Open();
        return wal;
    }

    private static WalHarness Reopened(WalHarness wal)
    {
        wal.NoteDurable();
        wal.Disk = wal.Disk.Crash();
        wal.Open();
        wal.CheckRecovery();
        return wal;
    }

    private static void FillSegments(WalHarness wal, int segments)
    {
        var index = (ulong)wal.History.Count(record => record.Type == WalRecordType.Entry && record.Partition == P1);
        for (var i = 0; i < segments * 5; i++)
        {
            wal.Submit(WalHarness.Entry(1, 1, ++index, new string('C', 24_000)));
            wal.Scheduler.RunUntilIdle();
        }
    }

    private static string Read(WalHarness wal, WalAddress address, ushort partition, ulong index)
    {
        var data = new ArrayBufferWriter<byte>();
        wal.Log!.Read(address, new PartitionId(partition), new LogIndex(index), data).ShouldBe(data.WrittenCount);
        return Convert.ToHexString(data.WrittenSpan);
    }
}
