using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation;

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
}
