using KvStore.Core.Storage.Wal;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>Each sync in a segment that is only allocated commits the journal, so small batches leave it.</summary>
internal sealed class UnfilledSegmentTests
{
    private const int SegmentBytes = 1 << 20;

    [Test]
    public void After_a_restart_without_a_spare_the_log_moves_once_and_frees_the_rest()
    {
        var wal = Restarted(hasSpare: false);
        Append(wal, batches: 40);
        wal.Log!.Statistics.SegmentsOpened.ShouldBe(1);
        LengthOf(wal, 2).ShouldBe(9 * WalFormat.PageBytes);
        wal.Log.SizeBytes.ShouldBe(LengthOf(wal, 1) + LengthOf(wal, 2) + SegmentBytes);
        CheckAfterCrash(wal);
    }

    [Test]
    public void After_a_bulk_load_the_log_moves_once()
    {
        var wal = Restarted(hasSpare: true);
        for (var i = 0; i < 21; i++) Submit(wal, 100_000);
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Statistics.SegmentsOpened.ShouldBe(2);
        Append(wal, batches: 40);
        wal.Log.Statistics.SegmentsOpened.ShouldBe(3);
        CheckAfterCrash(wal);
    }

    [TestCase(true, 10, 0, TestName = "The_log_stays_in_a_filled_segment")]
    [TestCase(false, 70_000, 0, TestName = "Large_batches_stay_in_an_unfilled_segment")]
    [TestCase(false, 10, 1 << 30, TestName = "The_log_gives_up_no_space_on_a_full_disk")]
    public void The_log_stays(bool hasSpare, int bytes, int missingBytes)
    {
        var wal = Restarted(hasSpare);
        wal.Log!.SetMissingSpace(missingBytes);
        Append(wal, batches: 12, bytes);
        wal.Log.Statistics.SegmentsOpened.ShouldBe(0);
    }

    [Test]
    public void The_rest_of_an_ended_segment_is_not_reserved()
    {
        var wal = Restarted(hasSpare: false);
        Append(wal, batches: 8);
        wal.Log!.ReservedBytes.ShouldBe(SegmentBytes);
    }

    [Test]
    public void A_power_cut_at_any_step_of_the_move_loses_nothing()
    {
        for (var step = 1; ; step++)
        {
            var wal = Restarted(hasSpare: false);
            Append(wal, batches: 8);
            wal.Disk.PowerCutAtStep = wal.Disk.Steps + step;
            try
            {
                Append(wal, batches: 2);
                wal.Log!.Statistics.SegmentsOpened.ShouldBe(1);
                step.ShouldBeGreaterThan(8);
                return;
            }
            catch (PowerCutException)
            {
                CheckAfterCrash(wal);
            }
        }
    }

    private static WalHarness Restarted(bool hasSpare)
    {
        var wal = new WalHarness(1) { Options = new WalOptions { SegmentBytes = SegmentBytes } };
        wal.Open();
        wal.Scheduler.RunUntilIdle();
        wal.Log!.Dispose();
        if (!hasSpare) wal.Disk.Delete($"{wal.Directory}/{WalFormat.SpareName}");
        wal.Open();
        wal.Scheduler.RunUntilIdle();
        return wal;
    }

    private static void Submit(WalHarness wal, int bytes) =>
        wal.Submit(WalHarness.Entry(1, 1, (ulong)wal.History.Count + 1, new string('D', 2 * bytes)));

    private static void Append(WalHarness wal, int batches, int bytes = 10)
    {
        for (var i = 0; i < batches; i++)
        {
            Submit(wal, bytes);
            wal.Scheduler.RunUntilIdle();
        }
    }

    private static int LengthOf(WalHarness wal, ulong segment) =>
        wal.Disk.Content($"{wal.Directory}/{WalFormat.SegmentName(segment)}").Length;

    private static void CheckAfterCrash(WalHarness wal)
    {
        wal.NoteDurable();
        wal.Disk = wal.Disk.Crash();
        wal.Open();
        wal.Log.ShouldNotBeNull();
        wal.CheckRecovery();
    }
}
