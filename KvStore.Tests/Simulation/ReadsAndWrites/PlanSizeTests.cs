using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

internal sealed class PlanSizeTests
{
    private const long Second = 1_000_000_000;
    private const int ValueBytes = 10_000;

    [Test]
    public void The_plan_of_a_leave_adds_up_the_partitions_that_the_node_has()
    {
        using var cluster = new SimCluster(1, nodes: 4, partitions: 16, SimCluster.SmallOptions).Led();
        var random = new Prng(1);
        string[] keys = [.. Enumerable.Range(0, 240).Select(i => i % 6 == 0 ? $"other/{i}" : $"{{shop}}/{i}")];
        foreach (var key in keys)
        {
            var value = Convert.ToBase64String(Storage.Records.Value(random, ValueBytes * 3 / 4));
            cluster.Await(cluster.Put(1, key, value)).Type.ShouldBe(FrameType.WriteReply);
        }

        cluster.World.RunFor(3 * Second);
        foreach (var member in cluster.Topology.Members)
        {
            var plan = cluster.Await(cluster.SendChange(1, new ChangeRequest.Leave(member.Name) { IsPlan = true }));
            double held = ValueBytes * keys.Select(cluster.PartitionOf)
                .Count(it => cluster.WantedOf(it).Contains(member.Id));

            // A block in which partitions meet is divided by an estimate, so single values may count for a neighbour.
            ((double)ChangeReply.Decode(plan.Body).Bytes).ShouldBe(held, (held / 20) + (2 * ValueBytes), member.Name);
        }
    }
}
