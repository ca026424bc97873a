using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>A start replays only the segments that the node itself needs. The history gives back the others.</summary>
internal sealed class WalSkippingTests
{
    private const int SegmentBytes = 64 << 10;

    private static readonly PartitionId First = new(1);
    private static readonly PartitionId Second = new(2);

    [Test]
    public void A_start_reads_only_the_headers_of_applied_segments()
    {
        var (few, many) = (Written(entries: 30), Written(entries: 300));
        Restart(few, applied: 25);
        Restart(many, applied: 295);
        many.Report!.SegmentsRead.ShouldBeLessThanOrEqualTo(2);
        var headers = SegmentsOf(many) * 3L * WalFormat.PageBytes;
        many.Report.BytesRead.ShouldBeLessThan(few.Report!.BytesRead + SegmentBytes + headers);
        many.Replayed.Groups[1].Log.Keys.TakeLast(5).ShouldBe([296ul, 297ul, 298ul, 299ul, 300ul]);
        many.Replayed.Groups[1].HardState.Vote.ShouldBe(9ul);
    }

    [Test]
    public void One_partition_with_an_unapplied_entry_is_enough_to_replay_a_segment()
    {
        var wal = Written(entries: 100, after20: WalHarness.Entry(2, 1, 1, "abcd"));
        Restart(wal, applied: 100);
        wal.Replayed.Groups[2].Log[1].Data.ShouldBe("ABCD");
        wal.Replayed.Groups[1].Log.Keys.First().ShouldBeInRange(2ul, 21ul);
    }

    [Test]
    public void A_detached_write_is_replayed_until_it_is_released()
    {
        var wal = Written(entries: 100, after20: new WalRecord(WalRecordType.DetachedWrite, Second, [7, 0, 0], "ABCD"));
        Restart(wal, applied: 100);
        Restart(wal, applied: 100);
        var lsn = wal.Replayed.Records.Single(record => record.Value.Type == WalRecordType.DetachedWrite).Key;

        wal.Submit(new WalRecord(WalRecordType.DetachedRelease, Second, [lsn], ""));
        Append(wal, 101, 130);
        Restart(wal, applied: 130);
        wal.Report!.SegmentsRead.ShouldBe(1);
    }

    [Test]
    public void A_log_of_an_earlier_release_is_replayed_in_full()
    {
        var wal = Written(entries: 100);
        var path = WriteAheadLogTests.SegmentPath((ulong)SegmentsOf(wal));
        var content = wal.Disk.Content(path);
        SegmentHeader.TryRead(content, out var header).ShouldBeTrue();
        (header with { OldestWithDetached = 0 }).Write(content.AsSpan(0, WalFormat.PageBytes + header.StateBytes));
        wal.Disk.SetContent(path, content);
        Restart(wal, applied: 100);
        wal.SkippedHistory.ShouldBeNull();
        wal.Replayed.Groups[1].Log.Count.ShouldBe(100);
    }

    [Test]
    public void The_history_has_every_entry_and_holds_its_segments()
    {
        var wal = Written(entries: 100);
        wal.Log!.Stop();
        Restart(wal, applied: 100);
        var (history, model) = (wal.SkippedHistory!, new WalModel());
        history.Step(() => model).ShouldBeNull();
        wal.SetApplied(First, new LogIndex(100));
        wal.Log!.SetMissingSpace(long.MaxValue);
        wal.Scheduler.RunUntilIdle();
        while (!history.IsComplete) history.Step(() => model).ShouldBeNull();
        model.Groups[1].Log.Count.ShouldBe(100);
        wal.Listener.Recycled.ShouldBeEmpty();

        history.Dispose();
        wal.Scheduler.RunUntilIdle();
        wal.Listener.Recycled[First].ShouldBe(new LogIndex(100));
    }

    [Test]
    public void The_history_reports_a_corrupt_segment_which_the_log_then_drops()
    {
        var wal = Written(entries: 100);
        var path = WriteAheadLogTests.SegmentPath(3);
        wal.Disk.FlipBit(path, (2 * WalFormat.PageBytes) + 100, 3);
        Restart(wal, applied: 100);
        wal.SetApplied(First, new LogIndex(100));
        var (model, found) = (new WalModel(), new List<string>());
        using (var history = wal.SkippedHistory!)
        {
            while (!history.IsComplete)
                if (history.Step(() => model = new WalModel()) is { } corruption) found.Add(corruption.Path);
        }

        found.ShouldBe([path]);
        wal.Scheduler.RunUntilIdle();
        wal.Listener.Recycled[First].Next.Value.ShouldBe(model.Groups[1].Log.Keys.First());
        var report = WalInspection.Inspect(wal.Disk, wal.Directory);
        report.Problems.ShouldBeEmpty();
        report.Segments[0].Number.ShouldBe(4ul);
    }

    private static WalHarness Written(ulong entries, WalRecord? after20 = null)
    {
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = SegmentBytes, RetentionBytes = 64 << 20 }, SkipsApplied = true };
        wal.Open();
        wal.Submit(WalHarness.HardState(1, 1, 9, 0));
        Append(wal, 1, 20);
        if (after20 is not null) wal.Submit(after20);
        Append(wal, 21, entries);
        return wal;
    }

    private static void Append(WalHarness wal, ulong first, ulong last)
    {
        for (var index = first; index <= last; index++)
        {
            wal.Submit(WalHarness.Entry(1, 1, index, new string('A', 6_000)));
            wal.Scheduler.RunUntilIdle();
        }
    }

    private static void Restart(WalHarness wal, ulong applied)
    {
        wal.Applied[First] = new LogIndex(applied);
        wal.Disk = wal.Disk.Kill();
        wal.Open();
    }

    private static int SegmentsOf(WalHarness wal) => LogFiles.List(wal.Disk, wal.Directory).Count;
}
