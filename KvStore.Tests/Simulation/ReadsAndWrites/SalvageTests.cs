using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>
/// A primary is cut off, and acknowledges fast writes for a while that no other node receives. Another one takes over. None of these writes is lost.
/// </summary>
[TestFixture]
internal sealed class SalvageTests
{
    private const long Second = 1_000_000_000;
    private const int Writes = 20;
    private const string Tag = "{tag}";

    public enum Trouble
    {
        None,

        /// <summary>The power fails as soon as the new primary has truncated the log.</summary>
        PowerCutAfterSalvage,

        /// <summary>Again and again, until everything is merged.</summary>
        PowerCuts,

        /// <summary>The next primary fails when the first writes are in flight.</summary>
        SecondFailover,
    }

    [Test]
    public void They_are_there_when_it_is_back([Values] Trouble trouble, [Range(1, 4)] int seed)
    {
        using var cluster = Deposed((ulong)seed, 3, out var first);
        cluster.Await(cluster.Put(Other(cluster, first), $"{Tag}0", "later")).Type.ShouldBe(FrameType.WriteReply);
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[first].Counters.Salvaged == Writes, 10 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        switch (trouble)
        {
            case Trouble.PowerCutAfterSalvage:
                Restart(cluster, first);
                break;
            case Trouble.PowerCuts:
                for (var i = 0; i < 20; i++)
                {
                    cluster.World.RunFor((i + 1) * Second / 1_000);
                    Restart(cluster, first);
                }

                break;
            case Trouble.SecondFailover:
                var second = cluster.LeaderOf(Tag);
                cluster.Crash(second);
                cluster.World.RunFor(3 * Second);
                cluster.Restart(second);
                break;
        }

        AwaitMerged(cluster);
        for (var i = 1; i < Writes; i++) cluster.Await(cluster.Get(first, $"{Tag}{i}")).Value.ShouldBe($"fast{i}");
        cluster.Await(cluster.Get(first, $"{Tag}0")).Value.ShouldBe("later", "a primary took it, which did not know of the fast write");
    }

    /// <summary>A merge covers all earlier writes of its node. So a write that came later must wait until the log has been truncated.</summary>
    [Test]
    public void They_are_there_although_the_node_took_another_write_before_its_log_was_truncated([Range(1, 4)] int seed)
    {
        using var cluster = Deposed((ulong)seed, 3, out var first);
        cluster.World.RunFor(5 * Second);
        cluster.Await(cluster.Put(first, $"{Tag}alone", "alone", WriteMode.Fast)).Written.Detached.ShouldBeTrue();

        // Heartbeats name the new primary, and nothing of its log arrives.
        cluster.Network.IsLost = (_, to, type) => to.Value == first && type == PeerFrame.Raft;
        cluster.Network.Heal();
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 10 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunFor(Second);
        cluster[first].Counters.Salvaged.ShouldBe(0);
        cluster.Network.IsLost = (_, _, _) => false;
        AwaitMerged(cluster);
        for (var i = 0; i < Writes; i++) cluster.Await(cluster.Get(first, $"{Tag}{i}")).Value.ShouldBe($"fast{i}");
        cluster.Await(cluster.Get(first, $"{Tag}alone")).Value.ShouldBe("alone");
    }

    /// <summary>They are not in the log any more, and the new primary's write of the key is, at a lower index than theirs was.</summary>
    [Test]
    public void Until_they_are_merged_they_hide_nothing_that_the_new_primary_took([Range(1, 4)] int seed)
    {
        using var cluster = Deposed((ulong)seed, 3, out var first);
        var key = $"{Tag}{Writes - 1}";
        cluster.Await(cluster.Put(Other(cluster, first), key, "later")).Type.ShouldBe(FrameType.WriteReply);
        cluster.SchedulerOf(first).IsHeld = name => name.StartsWith("log-reads", StringComparison.Ordinal);
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[first].Counters.Salvaged == Writes, 10 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunFor(Second);
        cluster[first].Counters.DetachedWrites.ShouldBe(Writes);
        cluster.Await(cluster.Get(first, key, ReadConsistency.Nearest)).Value.ShouldBe("later");
    }

    /// <summary>While it was away, its replica was given to another node. The writes belong to the node, and find their way without a replica.</summary>
    [Test]
    public void They_are_there_when_its_replica_has_been_removed([Range(1, 4)] int seed)
    {
        using var cluster = Deposed((ulong)seed, 4, out var first);
        var partition = cluster.PartitionOf(Tag);
        int[] others = [.. Enumerable.Range(1, 4).Where(node => node != first)];
        cluster.Want(partition, others);
        var gone = new NodeId((ushort)first);
        cluster.World.RunUntil(() =>
            others.All(node => cluster[node].StatusOf(partition)?.Configuration is { IsEmpty: false } group && group.ReplicaOn(gone) is null), 60 * Second)
            .ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[gone.Value].StatusOf(partition) is null, 30 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        AwaitMerged(cluster);
        for (var i = 0; i < Writes; i++) cluster.Await(cluster.Get(first, $"{Tag}{i}")).Value.ShouldBe($"fast{i}");
        cluster[first].Counters.Salvaged.ShouldBe(Writes);
    }

    /// <summary>A node without a replica does not see that its writes are merged. It must not wait for a second after every few hundred.</summary>
    [Test]
    public void Many_of_them_do_not_take_long()
    {
        const int many = 1_500;
        using var cluster = Deposed(1, 4, out var first);
        cluster.World.RunFor(5 * Second);
        var writes = Enumerable.Range(0, many).Select(i => cluster.Put(first, $"{Tag}more{i}", "fast", WriteMode.Fast)).ToList();
        cluster.World.RunUntil(() => writes.TrueForAll(write => write.Type == FrameType.WriteReply), 10 * Second)
            .ShouldBeTrue($"{writes.Find(write => write.Type != FrameType.WriteReply)}");
        var partition = cluster.PartitionOf(Tag);
        int[] others = [.. Enumerable.Range(1, 4).Where(node => node != first)];
        cluster.Want(partition, others);
        cluster.World.RunUntil(() => others.All(node => cluster[node].StatusOf(partition)?.Configuration is { IsEmpty: false } group
            && group.ReplicaOn(new NodeId((ushort)first)) is null), 60 * Second).ShouldBeTrue();
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster[first].Counters.DetachedWrites < many, 30 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunUntil(() => cluster[first].Counters.DetachedWrites == 0, 2 * Second)
            .ShouldBeTrue($"{cluster[first].Counters.DetachedWrites} are left");
    }

    /// <summary>It is refused as a member when it is back. But first the others get what only it has.</summary>
    [Test]
    public void They_are_there_when_their_node_has_been_removed([Range(1, 4)] int seed)
    {
        using var cluster = Deposed((ulong)seed, 4, out var first);
        var other = Other(cluster, first);
        cluster.Await(cluster.SendChange(other, new ChangeRequest.Leave(cluster.Topology.NameOf(new NodeId((ushort)first)))))
            .Type.ShouldBe(FrameType.ChangeTopologyReply);
        cluster.World.RunUntil(() => cluster[other].Topology.Members.Length == 3, 120 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.Network.Heal();
        cluster.World.RunUntil(() => cluster.HandedOver.Contains((ushort)first), 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        for (var i = 0; i < Writes; i++) cluster.Await(cluster.Get(other, $"{Tag}{i}")).Value.ShouldBe($"fast{i}");
    }

    private static SimCluster Deposed(ulong seed, int nodes, out int first)
    {
        var cluster = new SimCluster(seed, nodes).Led(12 * Second);
        first = cluster.LeaderOf(Tag);
        for (var node = 1; node <= nodes; node++)
            if (node != first) cluster.Network.Cut(new NodeId((ushort)first), new NodeId((ushort)node));
        for (var i = 0; i < Writes; i++) cluster.Await(cluster.Put(first, $"{Tag}{i}", $"fast{i}", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        var (partition, deposed) = (cluster.PartitionOf(Tag), first);
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.Self.Value != deposed && node.StatusOf(partition)?.Read().Role == RaftRole.Leader),
            10 * Second).ShouldBeTrue();
        return cluster;
    }

    private static int Other(SimCluster cluster, int first) => cluster.Running.First(node => node.Self.Value != first).Self.Value;

    private static void Restart(SimCluster cluster, int node)
    {
        cluster.Crash(node);
        cluster.Restart(node);
    }

    private static void AwaitMerged(SimCluster cluster)
    {
        cluster.World.RunFor(2 * Second);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second)
            .ShouldBeTrue(string.Join('\n', cluster.Timeline));
    }
}
