using KvStore.Core.Node;
using KvStore.Core.Node.Cluster.OldCopies;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>The disk of a node is older than one of its replicas, and the files in which the others remember how much it had acknowledged are gone.</summary>
internal sealed class ForgottenReplicaTests
{
    private const long Second = 1_000_000_000;

    [Test]
    public void A_node_that_does_not_know_its_own_vote_learns_that_from_the_group()
    {
        using var cluster = new SimCluster(1, nodes: 4);
        var failures = new List<(int Node, Exception Cause)>();
        cluster.Failed = (node, cause) =>
        {
            failures.Add((node, cause));
            cluster.Kill(node);
        };
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue();
        var partition = Enumerable.Range(0, 16).Select(i => new PartitionId((ushort)i)).First(each => cluster[4].StatusOf(each) is null);
        var old = cluster.DiskOf(4).Clone();
        var wanted = cluster.WantedOf(partition);
        cluster.Want(partition, wanted[0].Value, wanted[1].Value, 4);
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 20 * Second).ShouldBeTrue();

        for (var node = 1; node <= 4; node++)
        {
            cluster.Crash(node);
            var marks = ((string[])[.. PeerWatermarks.FileNames, StartsFile.FileName]).Select(name => $"{SimCluster.Directory}/{name}");
            foreach (var path in marks.Where(cluster.DiskOf(node).FileExists)) cluster.DiskOf(node).Delete(path);
        }

        cluster.PutDisk(4, old);
        for (var node = 1; node <= 4; node++) cluster.Restart(node);
        cluster.World.RunUntil(() => failures.Count > 0, 20 * Second).ShouldBeTrue(cluster.Told);
        var (who, why) = failures.ShouldHaveSingleItem();
        who.ShouldBe(4);
        why.ShouldBeOfType<DurableStateLostException>().Message.ShouldContain($"partition {partition.Value},");
    }
}
