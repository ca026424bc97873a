using System.Text;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Any replica answers, and says how old its answer may be.</summary>
[TestFixture]
internal sealed class NearestReadTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    /// <summary>It was acknowledged before another node had it. So what is committed says nothing about the age.</summary>
    [Test]
    public void Are_older_than_a_fast_write_that_they_lack([Range(1, 3)] int seed)
    {
        using var cluster = new SimCluster((ulong)seed).Led(3 * Second);
        var primary = cluster.LeaderOf(Key);
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.Raft;
        cluster.Await(cluster.Put(primary, Key, "value", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        var acknowledgedNs = cluster.World.NowNs;
        cluster.World.RunFor(Second / 2);
        for (var node = 1; node <= 3; node++)
        {
            var read = GetReply.DecodeSingle(cluster.Await(cluster.Get(node, Key, ReadConsistency.Nearest)).Body);
            read.Found.ShouldBe(node == primary);
            if (!read.Found) read.StalenessMs!.Value.ShouldBeInRange((ulong)(cluster.World.NowNs - acknowledgedNs) / 1_000_000, 1_000ul);
        }
    }

    /// <summary>
    /// A node without a replica learns of a move from the primary's reports, which are up to a second old. Until then,
    /// it knows only the topology, which names the new replica before that has any data.
    /// </summary>
    [Test]
    public void Avoid_a_new_replica_before_its_move_is_reported([Values(FrameType.Scan, FrameType.Get)] FrameType type)
    {
        using var cluster = new SimCluster(1, nodes: 5).Led(3 * Second);
        cluster.Await(cluster.Put(1, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        var partition = cluster.PartitionOf(Key);
        var holders = cluster.WantedOf(partition).Select(node => (int)node.Value).ToList();
        var others = Enumerable.Range(1, 5).Except(holders).ToList();
        var (newcomer, bystander) = (others[0], others[1]);
        cluster.Network.IsLost = (_, to, frame) => to.Value == bystander && frame == PeerFrame.Status;
        cluster.Want(partition, newcomer, holders[0], holders[1]);
        for (var reads = 0; !cluster.IsSettled(partition); reads++)
        {
            reads.ShouldBeLessThan(3_000, cluster.Told);
            ReadAtOnce(cluster, bystander, type).ShouldBe("value"u8.ToArray());
            cluster.World.RunFor(Second / 100);
        }
    }

    /// <summary>The timeout leaves no time to wait for the next step of a move.</summary>
    private static byte[] ReadAtOnce(SimCluster cluster, int node, FrameType type)
    {
        var reply = cluster.Await(cluster.Send(node, type, body =>
        {
            if (type == FrameType.Get) GetRequest.Encode(body, ReadConsistency.Nearest, Encoding.UTF8.GetBytes(Key));
            else new ScanRequest { Consistency = ReadConsistency.Nearest }.Encode(body);
        }, timeoutMs: 50));
        reply.Error.ShouldBeNull();
        return type == FrameType.Get
            ? GetReply.DecodeSingle(reply.Body).Value.ToArray()
            : ScanReply.Decode(reply.Body).Records.Single().Value.ToArray();
    }
}
