using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Processes.Etcd;
using KvStore.Tests.Simulation.Etcd;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Reads of blocks that are not in memory delay no other reads, and overlap.</summary>
internal sealed class ColdReadTests
{
    private const int Keys = 100;

    [Test]
    public void A_cached_read_does_not_wait_for_cold_ones([Values("scan", "get", "range", "history", "watch")] string kind)
    {
        using var etcd = Flushed(kind is "range" or "history" ? "{etcd}" : "", valueBytes: 4_000);
        var cluster = etcd.Cluster;
        cluster.Await(Read(cluster, kind, "warm/")).Error.ShouldBeNull();
        Hold(isHeld: true);
        var cold = Enumerable.Range(0, 40).Select(_ => Read(cluster, kind, "cold/")).ToList();
        etcd.RunFor(1);
        cluster.Await(Read(cluster, kind, "warm/"), withinMs: 50).Error.ShouldBeNull();
        cold.ShouldAllBe(read => !read.IsDone);
        Hold(isHeld: false);
        foreach (var read in cold) cluster.BodyOf(read).Length.ShouldBeGreaterThan(40_000);

        void Hold(bool isHeld)
        {
            for (var node = 1; node <= 3; node++)
                cluster.SchedulerOf(node).IsHeld = lane => isHeld && lane.Contains("-cold", StringComparison.Ordinal);
        }
    }

    [TestCase("scan", 4_000)]
    [TestCase("range", 4_000)]
    [TestCase("get", 4_000)]
    [TestCase("get", 20_000)]
    public void A_cold_read_asks_for_its_blocks_before_it_waits(string kind, int valueBytes)
    {
        using var etcd = Flushed(kind == "range" ? "{etcd}" : "", valueBytes);
        var cluster = etcd.Cluster;
        var disk = cluster.DiskOf(cluster.LeaderOf("{etcd}"));
        var asked = new List<(string Path, long From, long To)>();
        var (reads, waits, arrived) = (0, 0, 0);
        disk.ReadingAhead = (path, offset, length) => asked.Add((path, offset, offset + length));
        disk.Reading = (path, offset, length) =>
        {
            // While a read waits, all that was asked for arrives.
            reads++;
            if (asked.Take(arrived).Any(one => one.Path == path && one.From <= offset && offset + length <= one.To)) return;
            (waits, arrived) = (waits + 1, asked.Count);
        };
        cluster.BodyOf(Read(cluster, kind, "cold/")).Length.ShouldBeGreaterThan(Keys * valueBytes);
        reads.ShouldBeGreaterThan(15, "the records fill about twenty blocks");
        waits.ShouldBeInRange(1, 8, $"of {reads} reads; footer, top index and filter take three");
    }

    [Test]
    public void A_scan_that_begins_again_counts_each_partition_once()
    {
        using var etcd = Flushed("", valueBytes: 4_000);
        var page = ScanReply.Decode(etcd.Cluster.BodyOf(Read(etcd.Cluster, "scan", "cold/")));
        page.Records.Count.ShouldBe(Keys);
        page.Served.Sum(server => server.Partitions).ShouldBe(etcd.Cluster.Topology.PartitionCount);
    }

    private static EtcdCluster Flushed(string tag, int valueBytes)
    {
        var etcd = new EtcdCluster(SimCluster.SmallOptions with { MemTableBytes = 32 << 20, WalRetentionBytes = 32 << 20 });
        var (cluster, random) = (etcd.Cluster, new Prng(1));
        for (var i = 0; i < Keys; i++)
        {
            var value = string.Concat(Enumerable.Range(0, valueBytes / 16).Select(_ => $"{random.NextUInt64():x16}"));
            cluster.Await(cluster.Put(1, $"{tag}cold/{i}", value)).Error.ShouldBeNull();
        }

        cluster.Await(cluster.Put(1, $"{tag}warm/0", "v")).Error.ShouldBeNull();
        etcd.RunFor(1);
        foreach (var node in cluster.Running) node.Storage.FlushAll();

        // The node reads the sizes of its partitions from each new table.
        etcd.RunFor(2);
        return etcd;
    }

    private static SimReply Read(SimCluster cluster, string kind, string prefix)
    {
        var (node, bytes) = (cluster.LeaderOf("{etcd}"), Encoding.UTF8.GetBytes(prefix));
        var keys = Enumerable.Range(0, Keys).Select(i => new GetKey(Encoding.UTF8.GetBytes($"{prefix}{i}"))).ToArray();
        var scan = new ScanRequest { Consistency = ReadConsistency.Nearest, Prefix = bytes, LimitRecords = 1_000 };
        var positions = cluster.Topology.Partitions.Select(partition => new FeedPosition(partition.Value)).ToArray();
        var watch = new ChangesRequest { Prefix = bytes, Positions = positions, PartitionCount = 16, Watcher = 1 };
        return kind switch
        {
            "scan" => cluster.Send(node, FrameType.Scan, scan.Encode),
            "get" => cluster.Send(node, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Nearest, keys)),
            "range" => cluster.Send(node, FrameType.EtcdRead, new EtcdCall { Range = EtcdClient.Range($"{prefix}*") }.ToByteArray()),
            "watch" => cluster.Send(node, FrameType.Changes, watch.Encode),
            _ => cluster.Send(node, FrameType.History, new HistoryRequest(EtcdKeys.All, prefix == "cold/" ? 2 : Keys + 2).Encode),
        };
    }
}
