using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>What nodes tell each other of their partitions must not grow with the square of their number.</summary>
[TestFixture]
internal sealed class ManyPartitionsTests
{
    private const int Partitions = 1024;
    private const long SecondNs = 1_000_000_000;

    /// <summary>
    /// Every heartbeat makes its receiver look through all partitions, which takes a real node some milliseconds where there are thousands. With one
    /// heartbeat for each new primary they queued for half a minute; claims that were old when they were read deposed leaders, and it began again.
    /// </summary>
    [Test]
    public void A_cluster_of_many_partitions_settles_after_one_election_each()
    {
        using var cluster = new SimCluster(1, 3, Partitions);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["heartbeat"] = 3_000_000;
        var heartbeats = 0;
        cluster.Network.Sent = (_, frame, _) => heartbeats += frame == PeerFrame.Heartbeat ? 1 : 0;

        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 5 * SecondNs)
            .ShouldBeTrue($"{heartbeats} heartbeats\n{string.Join('\n', cluster.Timeline.Take(20))}");
        cluster.World.RunFor(5 * SecondNs);

        cluster.EveryPartitionIsLed().ShouldBeTrue();
        var terms = Enumerable.Range(0, Partitions).Sum(p => (long)cluster[1].StatusOf(new PartitionId((ushort)p))!.Read().Term.Value);
        terms.ShouldBeLessThan(Partitions * 5 / 4, $"{heartbeats} heartbeats");
        heartbeats.ShouldBeLessThan(1_000);
    }

    /// <summary>With a sync for each partition, `cluster init --partitions 4096` took 6 to 30 s.</summary>
    [Test]
    public void A_new_node_syncs_its_disk_as_often_for_many_partitions_as_for_few()
    {
        SyncsOfNewNode(Partitions).ShouldBe(SyncsOfNewNode(16));

        static long SyncsOfNewNode(int partitions)
        {
            using var cluster = new SimCluster(1, 3, partitions);
            return cluster.DiskOf(1).Count(DiskCall.DataSync) + cluster.DiskOf(1).Count(DiskCall.SyncDirectory);
        }
    }
}
