using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.OpenLoad;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>All writes go to one partition, so only the links of its primary have a queue.</summary>
internal sealed class FullLinkTests
{
    private const long Second = 1_000 * Ms;
    private const int LinkBytesPerSecond = 2_000_000;

    /// <summary>Linux queues 1,000 packets for an interface.</summary>
    private const long LinkQueueNs = 750 * Ms;

    private const string Tag = "{bulk}";

    [TestCase(3, 1_000, 3_000)]
    [TestCase(3, 20_000, 100)]
    [TestCase(3, 300_000, 4)]
    [TestCase(5, 20_000, 100)]
    public void A_full_link_moves_no_primary_and_delays_no_renewal(int nodes, int valueBytes, int writers)
    {
        using var cluster = new SimCluster(1, nodes, 16, Options).Led(12 * Second);
        cluster.Network.BytesPerSecond = (_, _) => LinkBytesPerSecond;
        cluster.Network.LinkQueueNs = LinkQueueNs;
        var primary = cluster.LeaderOf(Tag);
        var load = new Writers(cluster, primary, valueBytes, writers);
        var longestNs = 0L;
        for (var endNs = cluster.World.NowNs + (25 * Second); cluster.World.NowNs < endNs;)
        {
            // A light flow passes the same queues as a renewal.
            var light = cluster.Put(primary, $"{Tag}light", "v");
            var sentNs = cluster.World.NowNs;
            load.RunUntil(() => light.IsDone, 5 * Second);
            longestNs = Math.Max(longestNs, cluster.World.NowNs - sentNs);
        }

        cluster.Running.Sum(node => node.Counters.Transfers.TotalOf(TransferReason.FitterPeer))
            .ShouldBe(0, cluster.Told);
        longestNs.ShouldBeLessThan(3 * Second / 2);
        (load.Applied * (valueBytes + 100L)).ShouldBeGreaterThan(25 * LinkBytesPerSecond * 8 / 10);
    }

    [Test]
    public void A_primary_that_becomes_distant_is_replaced(
        [Values(0, 100, 1_000)] int writers, [Values(0, LinkBytesPerSecond)] int speed)
    {
        using var cluster = new SimCluster(1, 3, 16, Options).Led(12 * Second);
        cluster.Network.BytesPerSecond = (_, _) => speed;
        cluster.Network.LinkQueueNs = LinkQueueNs;
        var primary = cluster.LeaderOf(Tag);
        var load = new Writers(cluster, primary, valueBytes: 1_000, writers);
        load.RunUntil(() => false, 4 * Second);

        cluster.Network.Delay = (from, to, _) => from.Value == primary || to.Value == primary ? 150 * Ms : 0;

        load.RunUntil(() => cluster[primary].PrimaryCount == 0, (writers == 0 ? 5 : 15) * Second)
            .ShouldBeTrue(cluster.Told);
    }

    /// <summary>Each writer sends its next put when it has an answer, but at most every 50 ms.</summary>
    private sealed class Writers(SimCluster cluster, int node, int valueBytes, int count)
    {
        private readonly SimReply?[] _puts = new SimReply?[count];
        private readonly byte[] _value = new byte[valueBytes];

        public int Applied { get; private set; }

        public bool RunUntil(Func<bool> isDone, long limitNs)
        {
            for (var endNs = cluster.World.NowNs + limitNs; !isDone() && cluster.World.NowNs < endNs;)
            {
                for (var i = 0; i < count; i++)
                    if (_puts[i] is not { IsDone: false }) Send(i);
                cluster.World.RunFor(50 * Ms);
            }

            return isDone();
        }

        private void Send(int writer)
        {
            if (_puts[writer] is { Type: FrameType.WriteReply }) Applied++;
            using var body = new FrameBuffer();
            var put = new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"{Tag}{writer}"), _value);
            WriteRequest.Encode(body, WriteMode.Strong, [put]);
            _puts[writer] =
                cluster.Send(node, FrameType.Write, body.Written.ToArray(), 5_000, new ClientAddress(7, 1), Shop);
        }
    }
}
