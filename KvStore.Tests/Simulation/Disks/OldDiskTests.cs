using KvStore.Core.Node;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>A node that starts on an old copy of its disk has lost acknowledged entries and its vote.</summary>
internal sealed class OldDiskTests
{
    private const long Second = 1_000_000_000;
    private const long Ms = 1_000_000;
    private const string Store = $"{SimCluster.Directory}/store";

    /// <summary>
    /// n2 gets entries late, so n1 and n3 acknowledge most writes. With n1 down, n2 and an n3 that has lost them would be a majority that lacks them.
    /// </summary>
    [Test]
    public void No_acknowledged_write_is_lost([Range(1, 10)] int seed)
    {
        using var cluster = Led((ulong)seed);
        cluster.Network.Delay = (_, to, lane) => to.Value == 2 && lane == PeerLane.Log ? 300 * Ms : 0;
        var writes = new Dictionary<string, SimReply>();
        WriteFor(cluster, writes, 2 * Second);
        var copy = cluster.DiskOf(3).Clone();
        WriteFor(cluster, writes, 2 * Second);
        cluster.Kill(3);
        cluster.Kill(1);
        var acknowledged = writes.Where(write => write.Value.Type == FrameType.WriteReply).Select(write => write.Key).ToList();
        acknowledged.Count.ShouldBeGreaterThan(500);
        var newest = cluster.DiskOf(3);
        cluster.PutDisk(3, copy);
        cluster.Restart(3);
        cluster.World.RunFor(5 * Second);
        cluster.IsUp(3).ShouldBeFalse();
        cluster.Timeline.ShouldContain(line => line.Contains("sim3 has lost acknowledged state", StringComparison.Ordinal));

        cluster.Restart(1);
        cluster.Network.Delay = (_, _, _) => 0;
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue();
        foreach (var key in acknowledged) cluster.Await(cluster.Get(2, key)).Value.ShouldBe("v", key);

        // With its newest disk it is accepted.
        cluster.PutDisk(3, newest);
        cluster.Restart(3);
        cluster.World.RunUntil(() => cluster[3].HasCaughtUp, 30 * Second).ShouldBeTrue();
    }

    [Test]
    public void The_others_know_it_after_they_have_all_restarted()
    {
        using var cluster = Led(1);
        var copy = cluster.DiskOf(3).Clone();
        WriteFor(cluster, [], Second);
        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        cluster.PutDisk(3, copy);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunFor(Second);
        cluster.IsUp(3).ShouldBeFalse();
    }

    /// <summary>The two would be a majority that lacks what it acknowledged.</summary>
    [Test]
    public void One_node_notices_that_the_two_others_are_old()
    {
        using var cluster = Led(1);
        SimDisk[] copies = [cluster.DiskOf(2).Clone(), cluster.DiskOf(3).Clone()];
        WriteFor(cluster, [], Second);
        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 2; node <= 3; node++) cluster.PutDisk(node, copies[node - 2]);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunFor(Second);
        cluster.IsUp(2).ShouldBeFalse();
        cluster.IsUp(3).ShouldBeFalse();
    }

    /// <summary>
    /// Only n1 knows that n3 is old, and n1 is off. So n2 and n3 continue without what n1 and n3 had acknowledged. No node may then choose between the two
    /// histories without saying so.
    /// </summary>
    [Test]
    [Slow]
    public void Nodes_that_have_committed_different_entries_do_not_continue_together([Range(1, 4)] int seed, [Values(0, 1, 10)] int secondsOfWrites)
    {
        // A replica that is replaced by a snapshot compares no entries.
        using var cluster = new SimCluster((ulong)seed, 3, 16, SimCluster.SmallOptions with { WalRetentionBytes = 64 << 20 }).Led();
        var reasons = new List<string>();
        cluster.Failed = (node, cause) =>
        {
            if (node != 3) reasons.Add(cause.ShouldBeOfType<DivergedLogException>().Message);
            cluster.Kill(node);
        };
        cluster.Kill(2);
        var copy = cluster.DiskOf(3).Clone();
        cluster.World.RunFor(3 * Second);
        WriteFor(cluster, [], Second);
        cluster.World.RunFor(2 * Second);
        foreach (var node in (int[])[1, 3]) cluster.Kill(node);
        cluster.PutDisk(3, copy);
        foreach (var node in (int[])[2, 3]) cluster.Restart(node);
        cluster.World.RunFor(5 * Second);
        WriteFor(cluster, [], secondsOfWrites * Second, through: 2);
        cluster.Restart(1);
        cluster.World.RunUntil(() => reasons.Count > 0, 10 * Second).ShouldBeTrue(cluster.Told);
        reasons[0].ShouldContain("ran on an old copy");
    }

    /// <summary>The store is on a disk of its own, and only that was restored. The log says as much as ever, so the others notice nothing.</summary>
    [Test]
    public void A_store_that_is_older_than_the_log_does_not_start()
    {
        using var cluster = Led(1);
        var old = cluster.DiskOf(3).Clone();
        for (var round = 0; round < 8; round++)
        {
            var writes = Enumerable.Range(0, 100).Select(i => cluster.Put(1, $"k{i}", new string('v', 10_000))).ToList();
            cluster.World.RunUntil(() => writes.TrueForAll(write => write.IsDone), 20 * Second).ShouldBeTrue();
            cluster.World.RunFor(Second);
        }

        cluster.Kill(3);
        var disk = cluster.DiskOf(3);
        foreach (var name in disk.List(Store)) disk.Delete($"{Store}/{name}");
        foreach (var name in old.List(Store)) disk.SetContent($"{Store}/{name}", old.Content($"{Store}/{name}"));
        cluster.Restart(3);
        cluster.IsUp(3).ShouldBeFalse();
        cluster.QuarantineOf(3).ShouldContain($"{Store} is older than the log");
    }

    private static SimCluster Led(ulong seed)
    {
        var cluster = new SimCluster(seed);
        cluster.Failed = (node, _) => cluster.Kill(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue();
        return cluster;
    }

    /// <summary>A strong write every two milliseconds.</summary>
    private static void WriteFor(SimCluster cluster, Dictionary<string, SimReply> writes, long durationNs, int through = 1)
    {
        for (var left = durationNs; left > 0; left -= 2 * Ms)
        {
            var key = $"k{writes.Count}";
            writes[key] = cluster.Put(through, key, "v");
            cluster.World.RunFor(2 * Ms);
        }
    }
}
