using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Recovery;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Failures;

/// <summary>An operator forces the recovery of a cluster that has lost most replicas of its data.</summary>
internal sealed class ForcedRecoveryTests
{
    private const long Second = 1_000_000_000;
    private const string Store = "/data/store";

    [Test]
    public void With_two_of_three_disks_lost_the_cluster_continues_from_the_third([Range(1, 5)] int seed)
    {
        using var cluster = Led((ulong)seed);
        var acknowledged = Write(cluster, 1, "v", 200);
        cluster.Crash(2);
        cluster.Crash(3);
        cluster.World.RunFor(3 * Second);
        var plan = cluster.ForceRecovery(2, 3);
        plan.Partitions.Count.ShouldBe(16);
        plan.Partitions.ShouldAllBe(partition => partition.Node == "sim1");
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(Told(cluster));

        // Everything that a majority had was on n1, too, or was in flight.
        var missing = acknowledged.Where(key => cluster.Await(cluster.Get(1, key)).Value != "v").ToList();
        missing.Count.ShouldBeLessThan(5);
        cluster.Await(cluster.Put(1, "k", "w")).Error!.Code.ShouldBe(KvError.NoQuorum, "a strong write needs more than one replica");
        cluster.Await(cluster.Put(1, "k", "w", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Get(1, "k")).Value.ShouldBe("w");

        // New nodes take the places of the lost ones. Then it is a cluster like any other.
        foreach (var name in (string[])["sim2", "sim3"]) Replace(cluster, name);
        AwaitThreeSettled(cluster);
        Write(cluster, 1, "again", 50).Count.ShouldBe(50);
    }

    /// <summary>The images were made one after the other, while clients wrote, so each node remembers more of the others than they have.</summary>
    [Test]
    public void All_hosts_are_restored_from_images_and_are_quarantined([Range(1, 5)] int seed)
    {
        using var cluster = Led((ulong)seed);
        var acknowledged = Write(cluster, 1, "old", 100);
        var images = new List<SimDisk>();
        for (var node = 1; node <= 3; node++)
        {
            cluster.World.RunFor(2 * Second);
            images.Add(cluster.DiskOf(node).Clone());
            Write(cluster, 1, $"during{node}", 100);
        }

        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++) cluster.PutDisk(node, images[node - 1]);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        cluster.World.RunFor(10 * Second);
        cluster.Running.Count().ShouldBeLessThan(2, Told(cluster));
        cluster.Timeline.ShouldContain(line => line.Contains("has lost acknowledged state", StringComparison.Ordinal));

        var plan = cluster.ForceRecovery();
        plan.Partitions.Count.ShouldBe(16);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue(Told(cluster));

        // The second and the third image have all that was written before the second one.
        foreach (var key in acknowledged)
            cluster.Await(cluster.Get(cluster.Running.First().Self.Value, key)).Value!.ShouldStartWith("during", Case.Sensitive, key);

        // The nodes whose data is not needed rejoin by themselves.
        AwaitThreeSettled(cluster);
        Write(cluster, cluster.Running.First().Self.Value, "again", 50).Count.ShouldBe(50);
    }

    /// <summary>Some partitions have lost most of their replicas, and the others continue as they are.</summary>
    [Test]
    public void With_two_of_five_disks_lost_three_nodes_continue([Range(1, 3)] int seed)
    {
        using var cluster = Led((ulong)seed, nodes: 5);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        cluster.World.RunFor(Second);
        cluster.Crash(4);
        cluster.Crash(5);
        cluster.World.RunFor(5 * Second);
        var plan = cluster.ForceRecovery(4, 5);
        plan.Partitions.Count.ShouldBeInRange(1, 15);
        cluster.Topology.Members.Select(member => member.Id.Value).ShouldBe([(ushort)1, (ushort)2, (ushort)3]);

        // The operator repeats the command while the nodes that have just started elect their primaries.
        cluster.ForceRecovery(4, 5).Partitions.ShouldBeEmpty("it is done already");
        cluster.World.RunUntil(() => cluster.IsSettled() && cluster.EveryPartitionIsLed(), 120 * Second).ShouldBeTrue(Told(cluster));
        for (var i = 0; i < 100; i++) cluster.Await(cluster.Get(2, $"k{i}")).Value.ShouldBe("v", $"k{i}");
    }

    /// <summary>n1 and n2 were cut off from each other when their hosts died. Each has writes that the other one lacks.</summary>
    [Test]
    public void Replicas_that_are_not_the_newest_stay_until_there_are_others([Range(1, 3)] int seed)
    {
        using var cluster = Led((ulong)seed);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        cluster.World.RunFor(Second);
        cluster.Crash(3);
        cluster.Network.IsLost = (_, _, _) => true;
        int[] nodes = [1, 2];
        var late = nodes.SelectMany(node => Enumerable.Range(0, 100).Select(i => cluster.Put(node, $"k{i}", "late", WriteMode.Fast))).ToList();
        cluster.World.RunFor(Second / 10);
        foreach (var node in nodes) cluster.Kill(node);
        var first = cluster.ForceRecovery(3).Partitions;
        var keepers = first.Select(partition => partition.Node).Distinct().ToList();
        keepers.Count.ShouldBe(2, "both have something that the other one lacks");

        // One of them is lost before another node has its data.
        var ids = keepers.ConvertAll(name => cluster.Hosts.Single(host => host.Name == name).Id);
        cluster.Crash(ids[0]);
        var second = cluster.ForceRecovery(ids[0]).Partitions;
        cluster.Network.IsLost = (_, _, _) => false;
        second.Count.ShouldBe(first.Count(partition => partition.Node == keepers[0]));
        second.ShouldAllBe(partition => partition.TimeMs > 0);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(Told(cluster));
        for (var i = 0; i < 100; i++) cluster.Await(cluster.Get(ids[1], $"k{i}")).Value.ShouldBeOneOf("v", "late");
        foreach (var member in cluster.Topology.Members.Where(member => member.State == MemberState.Vacant)) Replace(cluster, member.Name);
        AwaitThreeSettled(cluster);
    }

    /// <summary>One node has acknowledged fast writes, and was cut off. The cluster continues from the log of the next primary, which never had them.</summary>
    /// <param name="isDown">The node with the fast writes does not run, and is another member afterwards.</param>
    [Test]
    public void Fast_writes_in_a_log_that_does_not_count_are_merged([Values] bool isDown, [Range(1, 3)] int seed)
    {
        const string tag = "{tag}";
        using var cluster = Led((ulong)seed);
        cluster.World.RunFor(12 * Second);
        var first = cluster.LeaderOf(tag);
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != first)];
        foreach (var other in others) cluster.Network.Cut(new NodeId((ushort)first), new NodeId((ushort)other));
        for (var i = 0; i < 10; i++) cluster.Await(cluster.Put(first, $"{tag}{i}", "fast", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        cluster.Await(cluster.Put(others[0], $"{tag}0", "later", timeoutMs: 20_000)).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second);
        cluster.Crash(others[1]);
        cluster.Kill(isDown ? first : others[0]);
        cluster.World.RunFor(Second); // Until then, the last node still counts the lost one as up.
        cluster.Network.Heal();
        cluster.ForceRecovery(others[1]).Partitions.ShouldNotBeEmpty();
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue(Told(cluster));
        cluster.World.RunFor(3 * Second);
        cluster.World.RunUntil(() => cluster.HandingOver == 0 && cluster.Running.All(node => node.Counters.DetachedWrites == 0), 20 * Second)
            .ShouldBeTrue(Told(cluster));
        var asked = cluster.Running.First().Self.Value;
        for (var i = 0; i < 10; i++) cluster.Await(cluster.Get(asked, $"{tag}{i}")).Value.ShouldBe(i == 0 ? "later" : "fast", $"{tag}{i}");
    }

    /// <summary>The others have seen later terms than the replica that is left. Some hold nothing of the partition, and continue as they are.</summary>
    [Test]
    public void All_nodes_accept_the_primary_of_a_replica_that_was_off_for_long()
    {
        const string key = "key";
        using var cluster = Led(1, nodes: 8);
        cluster.Await(cluster.Put(1, key, "v")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second);
        var partition = cluster.PartitionOf(key);
        var lost = cluster.WantedOf(partition).Select(node => (int)node.Value).ToList();
        var kept = lost.First(node => node != cluster.LeaderOf(key));
        lost.Remove(kept);
        cluster.Kill(kept);
        for (var start = 0; start < 5; start++)
        {
            foreach (var node in lost) cluster.Kill(node);
            foreach (var node in lost) cluster.Restart(node);
            cluster.World.RunFor(3 * Second);
        }

        foreach (var node in lost) cluster.Crash(node);
        cluster.Restart(kept);
        cluster.World.RunFor(3 * Second);
        cluster.ForceRecovery([.. lost]).Partitions.ShouldContain(recovered => recovered.Partition == partition.Value);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue(Told(cluster));
        foreach (var node in cluster.Running) cluster.Await(cluster.Get(node.Self.Value, key)).Value.ShouldBe("v");
    }

    /// <summary>The first node with an order becomes primary at once, and adds replicas on the others.</summary>
    [Test]
    public void A_late_order_leaves_the_replicas_of_the_recovered_groups_alone()
    {
        using var cluster = Led(1, nodes: 5);
        cluster.Crash(4);
        cluster.Crash(5);
        cluster.World.RunFor(3 * Second);
        var plan = ForcedRecoveryPlan.Make([.. cluster.Running.Select(node => node.WhatIsLeft())], ["sim4", "sim5"], () => 77, nowMs: 1);
        cluster.ForceRecovery(4, 5);
        AwaitThreeSettled(cluster);

        var self = cluster.Topology.Find(cluster[3].Self)!;
        plan.Partitions.ShouldContain(partition => partition.Node != self.Id);
        cluster.Kill(3);
        var (scheduler, clock) = (new NodeScheduler(cluster.World), new SimClock(cluster.World));
        using (var replicas = new OfflineReplicas(cluster.DiskOf(3), SimCluster.Directory, SimCluster.SmallOptions, scheduler, clock))
            replicas.Recover(plan.Partitions, self);
        cluster.Restart(3);
        cluster.World.RunFor(5 * Second);
        cluster[3].WhatIsLeft().Replicas.Count(replica => !replica.Voter.IsNone).ShouldBe(16);
    }

    [Test]
    public void Fast_writes_without_a_primary_do_not_make_a_replica_look_newer()
    {
        using var cluster = Led(1);
        Write(cluster, 1, "v", 100);
        CrashOthers(cluster);
        var before = cluster[1].WhatIsLeft().Replicas.Select(replica => replica.TimeMs).ToList();
        before.ShouldAllBe(timeMs => timeMs > 0);
        WriteReply.DecodeSingle(cluster.BodyOf(cluster.Put(1, "k", "w", WriteMode.Fast))).Detached.ShouldBeTrue();
        cluster.World.RunFor(Second);
        cluster[1].WhatIsLeft().Replicas.Select(replica => replica.TimeMs).ShouldBe(before);
    }

    /// <summary>It is the last one that has the data, and answers reads.</summary>
    [Test]
    public void A_node_whose_disk_is_too_full_for_its_part_continues_as_before()
    {
        using var cluster = Led(1);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        CrashOthers(cluster);
        var left = cluster[1].WhatIsLeft();
        cluster.Kill(1);
        var disk = cluster.DiskOf(1);
        var secret = new byte[ClusterFile.SecretBytes];
        new NodeIdentity(left.Incarnation, Boot: 1).WithData(disk, SimCluster.Directory);
        new ClusterFile(cluster.Topology, secret).Write(disk, SimCluster.Directory);
        ForcedRecoveryPlan.Make([left], ["sim2", "sim3"], () => 77, nowMs: 1).OrderFor(left, secret).Write(disk, SimCluster.Directory);

        disk.Fault = (call, _, path) => call == DiskCall.Write && path.Contains("/store/", StringComparison.Ordinal) ? 28 : 0;
        var full = Should.Throw<DiskException>(() => ForcedRecoveryOrder.Finish(
            disk, SimCluster.Directory, () => new OfflineReplicas(
                disk, SimCluster.Directory, SimCluster.SmallOptions, new NodeScheduler(cluster.World), new SimClock(cluster.World))));
        disk.Fault = null;
        ForcedRecoveryOrder.TryWithdraw(disk, SimCluster.Directory, new CorruptionException("store", 0, ""))
            .ShouldBeFalse("the next forced recovery must not take it for empty");
        ForcedRecoveryOrder.TryWithdraw(disk, SimCluster.Directory, full).ShouldBeTrue();
        ForcedRecoveryOrder.IsPending(disk, SimCluster.Directory).ShouldBeFalse();
        cluster.Restart(1);
        cluster[1].WhatIsLeft().Replicas.Select(replica => (replica.Partition, replica.Last))
            .ShouldBe(left.Replicas.Select(replica => (replica.Partition, replica.Last)));
    }

    /// <summary>Reading would be a bad moment to change a disk that may be all that is left.</summary>
    [Test]
    public void Inspecting_the_survivors_changes_nothing()
    {
        using var cluster = Led(1);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        cluster.Kill(1);
        var disk = cluster.DiskOf(1);
        long Changes() => new[] { DiskCall.Write, DiskCall.Allocate, DiskCall.Truncate, DiskCall.Rename, DiskCall.Delete, DiskCall.CreateDirectory }
            .Sum(call => disk.Count(call));
        var before = Changes();
        OfflineReplicas.LookAt(disk, SimCluster.Directory).Count.ShouldBe(16);
        Changes().ShouldBe(before);
    }

    /// <summary>Without a majority it does not apply what its log has, because it does not know that this is committed.</summary>
    [Test]
    public void A_survivor_that_has_restarted_is_not_taken_for_empty()
    {
        using var cluster = Led(1);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        for (var node = 1; node <= 3; node++) cluster.Kill(node);
        cluster.Restart(1);
        cluster.World.RunFor(Second);
        cluster.ForceRecovery(2, 3).Partitions.ShouldAllBe(partition => partition.TimeMs > 0);
    }

    /// <summary>The node ran until the forced recovery, so the fault was not noticed.</summary>
    [Test]
    public void A_store_that_cannot_be_read_stops_the_forced_recovery([Values] bool isMissing)
    {
        using var cluster = Led(1);
        Write(cluster, 1, "v", 100).Count.ShouldBe(100);
        CrashOthers(cluster);
        var disk = cluster.DiskOf(1);
        if (isMissing) disk.Delete($"{Store}/CURRENT");
        else disk.FlipBit($"{Store}/{disk.List(Store).Last(name => name.StartsWith("MANIFEST", StringComparison.Ordinal))}", 20, 1);
        var stopped = Should.Throw<KvException>(() => cluster.ForceRecovery(2, 3)).Message;
        stopped.ShouldContain(Store);
        stopped.ShouldContain("'sudo kvctl cluster recover --lost NAME' on another node");
    }

    /// <summary>The operator was told that nothing is left of them.</summary>
    [Test]
    public void Partitions_of_which_nothing_is_left_begin_empty()
    {
        using var cluster = Led(1);
        for (var node = 1; node <= 3; node++) cluster.Kill(node);
        cluster.DiskOf(1).Delete($"{Store}/CURRENT");
        cluster.ForceRecovery(2, 3).Partitions.ShouldAllBe(partition => partition.TimeMs == 0);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(Told(cluster));
    }

    [Test]
    public void Nothing_is_given_up_while_there_is_a_majority()
    {
        using var cluster = Led(1);
        cluster.Crash(3);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue();
        Should.Throw<KvException>(() => cluster.ForceRecovery(3)).Message.ShouldContain("kvctl cluster replace sim3");
    }

    private static SimCluster Led(ulong seed, int nodes = 3)
    {
        var cluster = new SimCluster(seed, nodes);
        cluster.Failed = (node, _) => cluster.Kill(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 30 * Second).ShouldBeTrue();
        return cluster;
    }

    /// <summary>Waits until node 1 has detected the failures.</summary>
    private static void CrashOthers(SimCluster cluster)
    {
        cluster.Crash(2);
        cluster.Crash(3);
        cluster.World.RunFor(3 * Second);
    }

    private static List<string> Write(SimCluster cluster, int node, string value, int count)
    {
        var replies = Enumerable.Range(0, count).Select(i => (Key: $"k{i}", Reply: cluster.Put(node, $"k{i}", value))).ToList();
        cluster.World.RunUntil(() => replies.TrueForAll(write => write.Reply.IsDone), 20 * Second);
        return [.. replies.Where(write => write.Reply.Type == FrameType.WriteReply).Select(write => write.Key)];
    }

    /// <summary>Puts a new host in the place of a lost member, as soon as the cluster accepts that.</summary>
    private static void Replace(SimCluster cluster, string name)
    {
        var asked = cluster.Running.First();
        var next = asked.Topology.NextNodeId.Value;
        using var body = new FrameBuffer();
        new ChangeRequest.Replace(name, new NewMember(name, $"{name}-new:7400", (next * 1000UL) | 1)).Encode(body);
        SimReply? reply = null;
        cluster.World.RunUntil(() =>
        {
            if (reply is null or { IsDone: true, Type: FrameType.Error })
                reply = cluster.Send(asked.Self.Value, FrameType.ChangeTopology, body.Written.ToArray());
            return reply.Type == FrameType.ChangeTopologyReply;
        }, 20 * Second).ShouldBeTrue($"{reply}");
        cluster.World.RunUntil(() => asked.Topology.Find(new NodeId(next)) is not null, 20 * Second).ShouldBeTrue();
        cluster.Join(next, asked.Topology);
    }

    private static void AwaitThreeSettled(SimCluster cluster) => cluster.World
        .RunUntil(() => cluster.Running.Count() == 3 && cluster.IsSettled() && cluster.EveryPartitionIsLed(), 120 * Second).ShouldBeTrue(Told(cluster));

    private static string Told(SimCluster cluster) => string.Join('\n', cluster.Timeline.TakeLast(40));
}
