using KvStore.Core.Storage.Wal;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Wal;

/// <summary>The pauses between the steps that fill a spare segment.</summary>
internal sealed class SparePaceTests
{
    private const long Ms = 1_000_000;

    [TestCase(2, false, 32)]
    [TestCase(2, true, 0)]
    [TestCase(5_000, false, 1_000)]
    public void A_pause_follows_the_disk_unless_the_log_waits(int writeMs, bool isAwaited, int pauseMs)
    {
        var (time, disk) = (new SimScheduler(1), new SimDisk(1));
        disk.CreateDirectory("/wal");
        disk.Fault = (call, _, _) =>
        {
            if (call == DiskCall.Write) time.Advance(writeMs * Ms);
            return 0;
        };
        using var supply = new SegmentSupply(disk, "/wal", 2 * SegmentSupply.StepBytes, time, time, () => false, () => { }, e => throw e);
        supply.IsAwaited = isAwaited;
        supply.Replenish();
        time.RunUntilIdle();
        var pausedMs = 0;

        for (; supply.ReadyBytes == 0 && pausedMs < 100_000; pausedMs++)
        {
            time.Advance(Ms);
            time.RunUntilIdle();
        }

        pausedMs.ShouldBe(Math.Max(1, pauseMs));
    }
}
