using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Listings through the prefix index of whole nodes.</summary>
internal sealed class IndexedListingTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void An_empty_listing_needs_no_worker_and_says_how_stale_it_is()
    {
        using var cluster = new SimCluster(1).Led(3 * Second);
        for (var n = 0; n < 20; n++) List(cluster, 1, "none/", ReadConsistency.Local);
        cluster.World.RunFor(Second);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["scans-0"] = 4 * Second;
        var began = cluster.World.NowNs;
        var page = List(cluster, 1, "none/", ReadConsistency.Local);
        (cluster.World.NowNs - began).ShouldBeLessThan(Second);
        page.StalenessMs.ShouldNotBeNull().ShouldBeInRange(1UL, 1_000UL);
        page.Served.Sum(server => server.Partitions).ShouldBe(cluster.Topology.PartitionCount);
    }

    [Test]
    public void Listings_show_each_acknowledged_write_through_crashes_and_moves([Range(1, 2)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed, nodes: 5, partitions: 16, SimCluster.SmallOptions).Led(Second);
        var (random, model) = (new Prng((ulong)seed), new SortedSet<string>(StringComparer.Ordinal));
        for (var step = 1; step <= 400; step++)
        {
            var (node, prefix) = (1 + random.Next(5), $"app/{random.Next(100)}/");
            var key = $"{prefix}{random.Next(2)}";
            var mode = step % 100 < 80 && random.Chance(1, 2) ? WriteMode.Fast : WriteMode.Strong;
            cluster.Await(model.Add(key) || !model.Remove(key) ? cluster.Put(node, key, "v", mode) : cluster.Delete(node, key, mode))
                .Type.ShouldBe(FrameType.WriteReply, cluster.Told);
            Check(node, prefix, mode == WriteMode.Fast ? ReadConsistency.Local : ReadConsistency.Quorum);
            Check(node, $"app/{random.Next(100)}/", ReadConsistency.Local);
            if (step % 100 != 0) continue;

            cluster.Crash(node);
            cluster.World.RunFor(2 * Second);
            cluster.Restart(node);
            foreach (var partition in cluster.Topology.Partitions.ToList())
                cluster.Want(partition, [.. Enumerable.Range(1, 5).OrderBy(_ => random.Next(100)).Take(3)]);
            cluster.World.RunUntil(cluster.IsSettled, 120 * Second).ShouldBeTrue(cluster.Told);
            cluster.Led(3 * Second);
        }

        void Check(int node, string prefix, ReadConsistency consistency) =>
            List(cluster, node, prefix, consistency).Records.Select(record => Encoding.UTF8.GetString(record.Key.Span))
                .ShouldBe(model.Where(key => key.StartsWith(prefix, StringComparison.Ordinal)));
    }

    private static ScanPage List(SimCluster cluster, int node, string prefix, ReadConsistency consistency)
    {
        var scan = new ScanRequest { Consistency = consistency, Prefix = Encoding.UTF8.GetBytes(prefix), LimitRecords = 10, LimitBytes = 1_000 };
        var reply = cluster.Await(cluster.Send(node, FrameType.Scan, scan.Encode));
        reply.Type.ShouldBe(FrameType.ScanReply, $"{reply}");
        return ScanReply.Decode(reply.Body);
    }
}
