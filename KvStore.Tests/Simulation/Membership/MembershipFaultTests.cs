using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.FastWrites.Replicas;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Hosts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>Bootstrap and rejoin through the daemon's own code, with power cuts, partitions and wiped disks.</summary>
internal sealed class MembershipFaultTests
{
    private const long Second = 1_000_000_000;

    /// <summary>The cut comes at each I/O call from the last join up to the opening of the store, so on both sides of the cluster file's write.</summary>
    [Test]
    public void A_power_cut_during_bootstrap_leaves_one_cluster([Values(0, 2)] int victim)
    {
        for (var step = 1; step <= 30; step++)
        {
            using var cluster = Waiting((ulong)step, out var invitation);
            cluster.BodyOf(cluster.Hosts[2].Join(invitation));
            var cuts = CutPower(cluster, cluster.Hosts[victim], step);
            AwaitOneCluster(cluster);
            cuts().ShouldBe(1, $"step {step}");
        }
    }

    [Test]
    public void No_cluster_begins_while_two_hosts_cannot_reach_each_other()
    {
        using var cluster = Waiting(1, out var invitation);
        cluster.AreSeparated = (a, b) => a != b && a != cluster.Hosts[0] && b != cluster.Hosts[0];
        cluster.BodyOf(cluster.Hosts[2].Join(invitation));
        cluster.World.RunFor(20 * Second);
        cluster.Running.ShouldBeEmpty();
        InitReply.Decode(cluster.BodyOf(cluster.Hosts[0].Init(3, 16))).Obstacle.ShouldContain("cannot reach");
        cluster.AreSeparated = (_, _) => false;
        AwaitOneCluster(cluster);
    }

    [Test]
    public void A_host_that_is_wiped_while_it_waits_joins_again()
    {
        using var cluster = Waiting(1, out var invitation);
        var wiped = cluster.Hosts[1];
        cluster.Crash(wiped);
        wiped.Disk = new SimDisk(1);
        cluster.Start(wiped);
        foreach (var host in cluster.Hosts.Skip(1)) cluster.BodyOf(host.Join(invitation));
        AwaitOneCluster(cluster);
    }

    /// <summary>The node acknowledges fast writes while it is cut off. The power cut comes while it sets its old files aside, or soon after.</summary>
    [Test]
    public void A_rejoin_keeps_the_fast_writes_that_only_the_old_wal_has([Values(1, 8, 15, 22, 29, 36, 50)] int step)
    {
        using var cluster = new SimCluster((ulong)step).Led(Second);
        var (old, other) = (cluster.LeaderOf("key"), (cluster.LeaderOf("key") % 3) + 1);
        foreach (var peer in cluster.Topology.Members.Where(member => member.Id.Value != old)) cluster.Network.Cut(new NodeId((ushort)old), peer.Id);
        cluster.Await(cluster.Put(old, "key", "fast", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        cluster.Crash(old);
        cluster.Network.Heal();
        cluster.MarkStateLost(old);
        cluster.Restart(old);
        cluster.QuarantineOf(old).ShouldNotBeEmpty();
        var cuts = CutPower(cluster, cluster.HostOf(old), step);

        cluster.World.RunUntil(() => cluster.HandedOver.Contains((ushort)old) && cluster.IsUp(4) && cluster.IsSettled(), 60 * Second)
            .ShouldBeTrue(cluster.Told);
        cuts().ShouldBe(1);
        cluster.HostOf(4).ShouldBe(cluster.HostOf(old));
        cluster.Await(cluster.Get(other, "key")).Value.ShouldBe("fast");
    }

    /// <summary>The padding fills several segments. Offset 20 is in the header of the second.</summary>
    [Test]
    public void Corruption_loses_no_fast_write_in_another_place_of_the_old_wal([Values(20, 30_000)] int offset, [Values] bool isDetached)
    {
        using var cluster = new SimCluster(1).Led(Second);
        var other = (cluster.LeaderOf("{a}") % 3) + 1;
        var old = isDetached ? (other % 3) + 1 : cluster.LeaderOf("{a}");
        foreach (var peer in cluster.Topology.Members.Where(member => member.Id.Value != old)) cluster.Network.Cut(new NodeId((ushort)old), peer.Id);
        Put("{a}before", "fast");
        for (var i = 0; i < 30; i++) Put($"{{a}}padding{i}", new string('p', 100_000));
        Put("{a}after", "fast");
        cluster.Crash(old);
        var wal = Path.Combine(SimCluster.Directory, DataDirectoryInspection.LogName);
        var segments = cluster.DiskOf(old).List(wal).Where(name => name.StartsWith("wal-", StringComparison.Ordinal)).Order().ToList();
        segments.Count.ShouldBeGreaterThan(2);
        cluster.DiskOf(old).FlipBit(Path.Combine(wal, segments[1]), offset, bit: 0);
        cluster.Network.Heal();
        cluster.Restart(old);

        cluster.World.RunUntil(() => cluster.HandedOver.Contains((ushort)old), 60 * Second).ShouldBeTrue(cluster.Told);
        foreach (var key in (string[])["{a}before", "{a}after"]) cluster.Await(cluster.Get(other, key)).Value.ShouldBe("fast", key);
        var lost = Enumerable.Range(0, 30).Count(i => cluster.Await(cluster.Get(other, $"{{a}}padding{i}")).Value is null);
        lost.ShouldBeInRange(1, offset == 20 ? 11 : 1);

        void Put(string key, string value) =>
            cluster.Await(cluster.Put(old, key, value, WriteMode.Fast, timeoutMs: 10_000)).Type.ShouldBe(FrameType.WriteReply);
    }

    /// <summary>Each read of the replay and of the handoff fails in turn.</summary>
    [Test]
    public void One_read_error_loses_no_fast_write_of_an_old_wal()
    {
        using var cluster = new SimCluster(1).Led(Second);
        var old = cluster.LeaderOf("key");
        foreach (var peer in cluster.Topology.Members.Where(member => member.Id.Value != old)) cluster.Network.Cut(new NodeId((ushort)old), peer.Id);
        cluster.Await(cluster.Put(old, "key", "fast", WriteMode.Fast)).Type.ShouldBe(FrameType.WriteReply);
        cluster.Crash(old);

        var disk = cluster.DiskOf(old);
        for (var (failing, reads) = (1, 1); failing <= reads; failing++)
        {
            reads = 0;
            disk.Fault = (call, _, _) => call == DiskCall.Read && ++reads == failing ? 5 : 0;
            var writes = OldWalWrites.Read(disk, Path.Combine(SimCluster.Directory, DataDirectoryInspection.LogName));
            writes.Next(writes.Partitions.ShouldHaveSingleItem($"read {failing}")).ShouldNotBeNull($"read {failing}");
            (writes.Node.Value, writes.Lost, writes.Corruption).ShouldBe(((ushort)old, 0, null), $"read {failing}");
        }
    }

    /// <summary>Returns three hosts, of which the first is the seed, and the second has applied.</summary>
    private static SimCluster Waiting(ulong seed, out string invitation)
    {
        var cluster = new SimCluster(seed, SimCluster.SmallOptions);
        for (var host = 1; host <= 3; host++) cluster.AddHost($"sim{host}");
        invitation = InitReply.Decode(cluster.BodyOf(cluster.Hosts[0].Init(3, 16))).Invitation;
        cluster.BodyOf(cluster.Hosts[1].Join(invitation));
        return cluster;
    }

    /// <summary>Cuts a host's power after some more I/O calls, and starts it again. The result counts the cuts.</summary>
    private static Func<int> CutPower(SimCluster cluster, SimHost victim, int step)
    {
        var cuts = 0;
        victim.Disk.PowerCutAtStep = victim.Disk.Steps + step;
        cluster.PowerCut = host =>
        {
            cuts++;
            cluster.Crash(host);
            cluster.World.After(Second / 2, () => cluster.Start(host));
        };
        return () => cuts;
    }

    private static void AwaitOneCluster(SimCluster cluster)
    {
        cluster.World.RunUntil(() => cluster.Running.Count() == 3, 20 * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.Select(node => Convert.ToHexString(node.Topology.Encode())).Distinct().ShouldHaveSingleItem();
        cluster.Await(cluster.Put(1, "key", "value")).Type.ShouldBe(FrameType.WriteReply, cluster.Told);
    }
}
