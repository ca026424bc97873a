using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Disks;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>A node counts and logs each completed leader transfer with its reason.</summary>
internal sealed class TransferReasonTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void Each_reason_is_counted_and_logged([Values] TransferReason reason)
    {
        using var cluster = new SimCluster(1, nodes: reason == TransferReason.Move ? 4 : 3).Led(12 * Second);
        var node = cluster.LeaderOf(Key);
        ReasonsOf(cluster, node).ShouldBeEmpty();

        Provoke(cluster, node, reason);

        cluster.World.RunUntil(() => ReasonsOf(cluster, node).Count > 0, 30 * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunFor(2 * Second);
        ReasonsOf(cluster, node).ShouldBe([reason], cluster.Told);
        cluster.Told.ShouldMatch(
            $@"n{node} transferred \d+ primar(y|ies) to sim\d: {reason.Label().Replace('_', ' ')}");
    }

    [Test]
    public void Transfers_to_one_node_share_a_line()
    {
        using var cluster = new SimCluster(1).Led(12 * Second);
        Drain(cluster, 2);
        var led = cluster[1].PrimaryCount;

        Drain(cluster, 1);

        cluster[1].Counters.Transfers.TotalOf(TransferReason.Drain).ShouldBe(led);
        cluster.Timeline.Where(line => line.Contains("n1 transferred", StringComparison.Ordinal))
            .ShouldHaveSingleItem().ShouldEndWith($"transferred {led} primaries to sim3: drain");
    }

    [Test]
    public void A_failed_transfer_does_not_count()
    {
        using var cluster = new SimCluster(1).Led(12 * Second);
        var node = cluster.LeaderOf(Key);
        var target = new NodeId((ushort)(1 + (node % 3)));
        var replica = cluster[node].Replicas.Single(each => each.Id == cluster.PartitionOf(Key));
        cluster.Network.IsLost = (from, to, _) => from == target || to == target;

        replica.Shard.Post(ShardEvent.Transfer(replica.Id, target, TransferReason.Move));

        cluster.World.RunUntil(() => !replica.Raft.TransferTarget.IsNone, Second).ShouldBeTrue();
        cluster.World.RunFor(5 * Second);
        replica.Raft.Leader.IsNone.ShouldBeFalse();
        ReasonsOf(cluster, node).ShouldBeEmpty();
    }

    private static void Provoke(SimCluster cluster, int node, TransferReason reason)
    {
        var others = Enumerable.Range(1, cluster.Hosts.Count).Except([node]).ToArray();
        var revision = cluster.Await(cluster.Put(node, Key, "old")).Written.Revision;
        switch (reason)
        {
            case TransferReason.FitterPeer:
                cluster.SchedulerOf(node).SyncDelayNs = Second * 7 / 10;
                cluster.Put(node, Key, "new");
                break;
            case TransferReason.CutLink:
                cluster.Network.Cut(cluster[node].Self, cluster[others[0]].Self);
                break;
            case TransferReason.Failback:
                cluster.Want(cluster.PartitionOf(Key), [.. others, node]);
                break;
            case TransferReason.HungDisk:
                // A healthy peer would take over earlier, as the fitter one.
                foreach (var other in others) Drain(cluster, other);
                cluster.SchedulerOf(node).IsHeld = lane => lane == "wal";
                _ = new SimProbe(cluster);
                break;
            case TransferReason.Drain:
                cluster[node].HandOver();
                break;
            case TransferReason.Move:
                cluster.Want(cluster.PartitionOf(Key), others);
                break;
            case TransferReason.Corruption:
                Corrupt(cluster, node);
                var export = new ExportRequest(cluster.PartitionOf(Key).Value);
                cluster.Send(node, FrameType.Export, body => export.Encode(body));
                break;
            case TransferReason.Halt:
                Corrupt(cluster, node);
                cluster.Put(node, Key, "new", condition: WriteCondition.IfRevision(revision));
                break;
        }
    }

    private static void Corrupt(SimCluster cluster, int node)
    {
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.SnapshotBegin;
        CorruptReplicaTests.CorruptTableOf(cluster, node);
    }

    private static void Drain(SimCluster cluster, int node)
    {
        cluster.Await(cluster.Send(node, FrameType.Drain, new DrainRequest(false).Encode));
        cluster.World.RunFor(2 * Second);
    }

    private static List<TransferReason> ReasonsOf(SimCluster cluster, int node) =>
        [.. TransferReasons.All.Where(reason => cluster[node].Counters.Transfers.TotalOf(reason) > 0)];
}
