using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

/// <summary>A get of sizes only neither reads values from a disk, nor sends them between nodes.</summary>
internal sealed class SizesOnlyTests
{
    private const int MiB = 1 << 20;
    private const int LargeBytes = 6 * MiB;

    private static readonly NodeOptions s_options =
        new() { Shards = 1, WalSegmentBytes = 8 * MiB, WalRetentionBytes = 32 * MiB, MemTableBytes = 4 * MiB, BlockCacheBytes = MiB };

    [Test]
    public void Every_node_tells_sizes_from_tables_and_from_memory()
    {
        using var cluster = Start(nodes: 3);
        var sizes = new Dictionary<string, int> { ["{a}empty"] = 0, ["{a}small"] = 7, ["{a}large"] = LargeBytes };
        foreach (var (key, bytes) in sizes) Put(cluster, key, bytes);
        cluster.World.RunFor(5_000_000_000);
        foreach (var key in Enumerable.Range(0, 100).Select(i => $"k{i}").DistinctBy(cluster.LeaderOf)) Put(cluster, key, sizes[key] = 300_000);
        Put(cluster, "{a}deleted", 7);
        cluster.Await(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Delete, "{a}deleted"u8, default)));
        cluster.World.RunFor(1_000_000_000);
        string[] keys = [.. sizes.Keys, "{a}deleted", "absent"];
        var traffic = new Traffic(cluster, nodes: 3);
        foreach (var consistency in (ReadConsistency[])[ReadConsistency.Local, ReadConsistency.Quorum, ReadConsistency.Nearest])
        {
            for (var node = 1; node <= 3; node++)
            {
                var expected = keys.Select(key => (sizes.ContainsKey(key), (uint)sizes.GetValueOrDefault(key), 0)).ToList();
                keys.Select(key => Get(cluster, node, consistency, sizesOnly: true, key)[0]).Select(Summary).ShouldBe(expected);
                Get(cluster, node, consistency, sizesOnly: true, keys).Select(Summary).ShouldBe(expected);
            }
        }

        traffic.ReadBytes.ShouldBeLessThan(300_000);
        traffic.SentBytes.ShouldBeLessThan(300_000);
        var whole = Get(cluster, (cluster.LeaderOf("{a}large") % 3) + 1, ReadConsistency.Quorum, sizesOnly: false, "{a}large")[0];
        Summary(whole).ShouldBe((true, 0u, LargeBytes));
        Math.Min(traffic.ReadBytes, traffic.SentBytes).ShouldBeGreaterThan(LargeBytes, "else the counts above show nothing");
    }

    /// <summary>Without its primary, a request is encoded again: for another replica, or for each of its keys.</summary>
    [Test]
    public void No_value_is_read_while_the_primary_is_missing([Values(1, 2)] int count, [Range(1, 6)] int seed)
    {
        using var cluster = Start(nodes: 4, (ulong)seed);
        Put(cluster, "large", 300_000);
        cluster.World.RunFor(1_000_000_000);
        var partition = cluster.PartitionOf("large");
        var holders = cluster[1].Coordinator.Reads.HoldersOf(partition).Select(node => (int)node.Value).ToList();
        var primary = cluster.LeaderOf("large");
        cluster.Kill(primary);
        cluster.Kill(holders.First(node => node != primary));
        var stranger = Enumerable.Range(1, 4).Except(holders).Single();
        var results = Get(cluster, stranger, ReadConsistency.Local, sizesOnly: true, [.. Enumerable.Repeat("large", count)]);
        results.Select(result => (Summary(result), result.Achieved)).ShouldBe(Enumerable.Repeat(((true, 300_000u, 0), ReadConsistency.Nearest), count));
    }

    private static SimCluster Start(int nodes, ulong seed = 1) => new SimCluster(seed, nodes, 16, s_options).Led();

    private static (bool Found, uint OmittedBytes, int ValueBytes) Summary(ReadResult result) => (result.Found, result.OmittedBytes, result.Value.Length);

    private static void Put(SimCluster cluster, string key, int bytes)
    {
        var value = Records.Value(new Prng((ulong)bytes), bytes);
        var put = cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, WriteKind.Put, Records.Key(key), value));
        cluster.Await(put).Type.ShouldBe(FrameType.WriteReply);
    }

    private static ReadResult[] Get(SimCluster cluster, int node, ReadConsistency consistency, bool sizesOnly, params string[] keys)
    {
        GetKey[] wanted = [.. keys.Select(key => new GetKey(Records.Key(key)))];
        var get = cluster.Await(cluster.Send(node, FrameType.Get, body => GetRequest.Encode(body, consistency, wanted, sizesOnly)));
        get.Type.ShouldBe(FrameType.GetReply, get.ToString());
        return GetReply.Decode(get.Body);
    }

    /// <summary>Counts from its creation on.</summary>
    private sealed class Traffic
    {
        private readonly Func<long> _read;
        private readonly long _readBefore;

        public Traffic(SimCluster cluster, int nodes)
        {
            _read = () => Enumerable.Range(1, nodes).Sum(node => cluster.DiskOf(node).BytesRead);
            _readBefore = _read();
            cluster.Network.Sent = (_, _, body) => SentBytes += body.Length;
        }

        public long ReadBytes => _read() - _readBefore;

        public long SentBytes { get; private set; }
    }
}
