using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Io;

/// <summary>The disk is one queue with a latency and a bandwidth. In each round, it serves each writer once.</summary>
internal sealed class BackgroundWritesTests
{
    private SimScheduler _clock = null!;
    private BackgroundWrites _writes = null!;

    [SetUp]
    public void Create()
    {
        _clock = new SimScheduler(1);
        _writes = new BackgroundWrites(_clock);
    }

    [TestCase(2, 125, 1, 5)]
    [TestCase(2, 125, 2, 5)]
    [TestCase(2, 1000, 3, 5)]
    [TestCase(0.1, 3000, 1, 2)]
    [TestCase(20, 100, 1, 42)]
    public void Jobs_use_the_bandwidth_and_share_a_short_queue(double latencyMs, int mbPerSecond, int jobs, int maxMs)
    {
        var paces = new List<WriteBackPace>();
        for (var round = 0; round < 1000; round++)
        {
            if (round % 200 == 0 && paces.Count < jobs) paces.Add(_writes.NewPace(() => 0));
            var transferMs = paces.Sum(pace => pace.RoomBytes) / 1e3 / mbPerSecond;
            _clock.Advance((long)(Math.Max(latencyMs, transferMs) * 1e6));
            paces.ForEach(pace => pace.OnWrittenBack());
            if (round > 600) transferMs.ShouldBeInRange(latencyMs, maxMs);
        }
    }

    [TestCase(0, 1024, 256)]
    [TestCase(2, 16, 256)]
    [TestCase(1, 1024, 1024)]
    [TestCase(1.5, 1024, 1536)]
    [TestCase(5, 1024, 2048)]
    [TestCase(2, 16_384, 4096)]
    public void A_slice_follows_the_debt_and_the_log(double weight, int loggedKiB, int sliceKiB)
    {
        var pace = _writes.NewPace(() => weight);
        for (var round = 0; round < 3; round++)
        {
            _writes.NoteLogged(loggedKiB << 10);
            pace.OnWrittenBack();
        }

        pace.RoomBytes.ShouldBe(sliceKiB << 10);
        pace.OnWrittenBack();
        pace.RoomBytes.ShouldBe(BackgroundWrites.MinSliceBytes);
    }

    [Test]
    public void Debt_does_not_make_a_slice_take_seconds_on_a_narrow_disk()
    {
        const int loggedBytes = 2 << 20;
        var (pace, inFlightBytes, roundMs) = (_writes.NewPace(() => 2), 0, 0);
        for (var round = 0; round < 40; round++)
        {
            _writes.NoteLogged(loggedBytes);
            roundMs = (inFlightBytes + loggedBytes) / 4_000;
            _clock.Advance(roundMs * 1_000_000L);
            inFlightBytes = pace.RoomBytes;
            pace.OnWrittenBack();
        }

        roundMs.ShouldBeInRange(600, 1_000);
    }

    [Test]
    public void A_large_value_reaches_the_disk_in_slices()
    {
        var disk = new SimDisk(1);
        disk.CreateDirectory("/t");
        var value = new byte[6 * BackgroundWrites.MinSliceBytes];
        new Random(1).NextBytes(value);
        using var writer = new TableWriter(disk, "/t", 7, _writes.NewPace(() => 0));
        writer.Add(new byte[StorageKey.PrefixBytes + 1], LogIndex.Zero, default, value);
        writer.Complete();
        disk.Count(DiskCall.WriteBack).ShouldBe(6);
        disk.Content("/t/000007.sst").AsSpan().StartsWith(value).ShouldBeTrue();
    }
}
