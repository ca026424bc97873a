using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>Every disk is filled up by others at once, and clients delete as fast as they can.</summary>
[TestFixture]
internal sealed class FullDiskTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_lease_is_renewed_without_free_space_and_expires_when_space_returns()
    {
        using var cluster = new SimCluster(1).Led();
        var name = "lock"u8.ToArray();
        Write(WriteOperation.Grant(name, 1, TimeSpan.FromSeconds(6))).Error.ShouldBeNull();
        cluster.World.RunFor(2 * Second);
        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes;
        for (var i = 0; i < 20; i++)
        {
            cluster.World.RunFor(Second);
            Write(WriteOperation.Renew(name, 1)).Error.ShouldBeNull();
        }

        cluster.Await(cluster.Delete(1, "refused", WriteMode.Strong)).Error!.Code.ShouldBe(KvError.DiskFull);
        cluster.World.RunFor(10 * Second);
        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = long.MaxValue;
        cluster.World.RunFor(10 * Second);
        Write(WriteOperation.Renew(name, 1)).Error!.Code.ShouldBe(KvError.LeaseGone);

        SimReply Write(WriteOperation operation) =>
            cluster.Await(cluster.Send(1, FrameType.Write, output => WriteRequest.Encode(output, WriteMode.Strong, [operation])));
    }

    [Test]
    public void Deletions_on_a_full_disk_leave_the_log_what_the_node_needs_to_continue_and_to_start_again([Range(1, 4)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led();
        cluster.Await(cluster.Put(1, "kept", "v")).Type.ShouldBe(FrameType.WriteReply);
        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + (100L << 20);
        cluster.World.RunFor((2 * Second) + (Second / 100 * seed));
        cluster.Await(cluster.Put(1, "refused", "v")).Error!.Code.ShouldBe(KvError.DiskFull);
        cluster.Timeline.Count(line => line.Contains("WARN the disk of the data directory is full", StringComparison.Ordinal)).ShouldBe(3);
        cluster.Await(cluster.Delete(1, "taken", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes;

        var suffix = new string('k', 4_000);
        var deletions = new List<SimReply>();
        for (var i = 0; i < 300; i++)
        {
            for (var j = 0; j < 4; j++) deletions.Add(cluster.Delete(1 + (i % 3), $"{i}-{j}-{suffix}", WriteMode.Fast));
            cluster.World.RunFor(Second / 100);
        }

        deletions.ShouldContain(deletion => deletion.Type == FrameType.WriteReply);
        deletions.ShouldContain(deletion => deletion.IsDone && deletion.Error != null && deletion.Error.Code == KvError.DiskFull);
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));
        for (var round = 0; round < 20; round++)
        {
            foreach (var node in (int[])[1, 2, 3])
            {
                cluster.Crash(node);
                cluster.Restart(node);
            }

            cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(cluster.Told);
            cluster.World.RunFor(Second);
        }

        cluster.Await(cluster.Get(1, "kept")).Value.ShouldBe("v");
        cluster.Timeline.ShouldNotContain(line => line.Contains("fatal", StringComparison.Ordinal));

        foreach (var node in (int[])[1, 2, 3]) cluster.DiskOf(node).CapacityBytes = long.MaxValue;
        cluster.World.RunFor(3 * Second);
        cluster.Await(cluster.Put(1, "again", "v")).Type.ShouldBe(FrameType.WriteReply);
    }
}
