using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Node.Scrub;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Checkers;
using KvStore.Tests.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>The scrub reads the data that no client reads: it finds and replaces replicas that differ or are corrupt.</summary>
[TestFixture]
internal sealed class DifferentReplicaTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "key";

    [Test]
    public void A_repair_ends_although_routine_scrubs_never_pause()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { ScrubIntervalMs = 1 }).Led(Second);
        cluster.World.RunUntil(() => StatesOf(cluster).Count(state => state == RepairState.Equal) == 16, 10 * Second).ShouldBeTrue();
    }

    [Test]
    public void A_replica_that_differs_silently_is_replaced([Range(1, 3)] int seed)
    {
        using var cluster = Started((ulong)seed);
        var leader = cluster.LeaderOf(Key);
        Change(cluster, leader, times: 1, "wrong");
        cluster.Await(cluster.Put(leader, Key, "right")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(Second / 10);
        Contents(cluster).Distinct().Count().ShouldBe(2, "one differs");

        cluster.World.RunUntil(() => cluster.Running.Sum(node => node.Counters.SnapshotsInstalled) == 1, 20 * Second)
            .ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunFor(Second);
        Contents(cluster).Distinct().ShouldBe([$"{Key}=right"]);
        Told(cluster, "differs from the others").ShouldBe(1);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(1);
        cluster.Running.Sum(node => node.HaltedCount).ShouldBe(0);
    }

    /// <summary>Another replica is away, so it is not replaced for now.</summary>
    [Test]
    public void A_replica_that_differs_knows_it_after_a_restart_until_it_is_replaced()
    {
        using var cluster = WithDifferent(14, out var different);
        for (var i = 0; i < 2; i++)
        {
            cluster.Crash(different);
            cluster.Restart(different);
            cluster[different].HaltedCount.ShouldBe(1);
            cluster.World.RunFor(15 * Second);
            cluster.LeaderOf(Key).ShouldNotBe(different);
            cluster.Await(cluster.Get(different, Key, ReadConsistency.Nearest)).Value.ShouldNotBe("wrong");
        }

        cluster.Network.IsLost = (_, _, _) => false;
        cluster.World.RunUntil(() => cluster[different].Counters.SnapshotsInstalled == 1, 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.Crash(different);
        cluster.Restart(different);
        cluster[different].HaltedCount.ShouldBe(0);
        cluster.World.RunFor(Second);
        Contents(cluster).Distinct().ShouldBe([$"{Key}=right"]);
    }

    /// <summary>An operator lets the partition continue from it. No other replica could replace it then.</summary>
    [Test]
    public void A_replica_that_differs_is_as_good_as_any_when_the_others_are_lost()
    {
        using var cluster = WithDifferent(15, out var different);
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != different)];
        foreach (var node in others) cluster.Crash(node);
        cluster.World.RunFor(3 * Second);
        cluster.ForceRecovery(others);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster[different].HaltedCount.ShouldBe(0);
        cluster.Await(cluster.Get(different, Key)).Value.ShouldBe("wrong");
    }

    [Test]
    public void A_primary_that_differs_hands_over_and_is_replaced([Range(4, 6)] int seed)
    {
        using var cluster = Started((ulong)seed);
        var leader = cluster.LeaderOf(Key);
        Change(cluster, leader, times: 2, "wrong");
        cluster.Await(cluster.Put(leader, Key, "right")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunUntil(() => cluster[leader].Counters.SnapshotsInstalled == 1, 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunFor(Second);
        Contents(cluster).Distinct().ShouldBe([$"{Key}=wrong"], "two of three decide");
        cluster[leader].Counters.PartitionHalts.ShouldBe(1);
        var replaced = EventsOf(cluster, leader).ShouldHaveSingleItem();
        (replaced.Kind, replaced.Partition).ShouldBe((RepairEventKind.ReplacedDivergent, cluster.PartitionOf(Key).Value));
    }

    [Test]
    public void Where_no_majority_is_equal_nothing_is_replaced()
    {
        using var cluster = Started(7);
        var leader = cluster.LeaderOf(Key);
        Change(cluster, leader, times: 2, "wrong", "false");
        cluster.Await(cluster.Put(leader, Key, "right")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(20 * Second);
        Contents(cluster).Distinct().Count().ShouldBe(3);
        Told(cluster, "No majority of replicas agrees").ShouldBeGreaterThan(0);
        cluster.Running.Sum(node => node.Counters.SnapshotsInstalled).ShouldBe(0);
        cluster.Running.Sum(node => node.Counters.PartitionHalts).ShouldBe(0);
        StatesOf(cluster).Count(state => state == RepairState.NoMajority).ShouldBe(1);
        cluster[leader].Health!.Members.SelectMany(member => member.Findings).ShouldHaveSingleItem()
            .What.ShouldStartWith("leads 1 partition whose replicas differ");
    }

    [Test]
    public void The_scrub_finds_and_repairs_corruption_that_no_client_reads([Range(8, 11)] int seed)
    {
        using var cluster = Started((ulong)seed);
        var corrupt = 1 + (seed % 3);
        Fill(cluster);
        var disk = cluster.DiskOf(corrupt);
        foreach (var path in Stored(cluster, corrupt)) disk.FlipBit(path, disk.Content(path).Length * (seed - 7) / 6, 3);
        cluster.World.RunUntil(() => cluster[corrupt].Counters.SnapshotsInstalled > 0 && IsWhole(cluster, corrupt), 30 * Second)
            .ShouldBeTrue(string.Join('\n', cluster.Timeline));
        EventsOf(cluster, corrupt).Select(seen => seen.Kind).Distinct().ShouldBe([RepairEventKind.CorruptFile, RepairEventKind.ReplacedCorrupt]);
        EventsOf(cluster, corrupt)[0].File.ShouldEndWith(".sst");
        EventsOf(cluster, 1 + (corrupt % 3)).ShouldBeEmpty();
        Verify(cluster, corrupt);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(0, "corruption does not count as a difference");
        Contents(cluster).Distinct().Count().ShouldBe(1);
        Repairs.WithoutReason(cluster.Timeline).ShouldBeEmpty();
    }

    /// <summary>`kvctl repair` asks without slack first, and with slack afterwards.</summary>
    [Test]
    public void A_comparison_from_just_before_a_repair_does_not_count()
    {
        using var cluster = new SimCluster(16).Led();
        cluster.World.RunUntil(() => StatesOf(cluster).All(state => state == RepairState.Equal), 15 * Second).ShouldBeTrue();
        cluster.World.RunFor(Second / 10);
        foreach (var node in cluster.Running) node.Coordinator.Scrubber.Expedite(0, default);
        StatesOf(cluster).ShouldNotContain(RepairState.Equal);
        cluster.World.RunUntil(() => StatesOf(cluster).All(state => state == RepairState.Equal), 5 * Second).ShouldBeTrue();
    }

    /// <summary>The comparison of a large partition takes hours.</summary>
    [Test]
    public void A_comparison_continues_after_a_link_was_cut_for_a_moment()
    {
        using var cluster = Large(14);
        var leader = cluster.LeaderOf(Key);
        cluster.World.RunUntil(() => LargeState(cluster) == RepairState.Reading, 60 * Second).ShouldBeTrue();
        cluster.World.RunFor(2 * Second);
        cluster.Network.Cut(new NodeId((ushort)leader), new NodeId((ushort)(1 + (leader % 3))));
        cluster.World.RunFor(3 * Second);
        cluster.Network.Heal();
        LargeState(cluster).ShouldBe(RepairState.Reading);
        cluster.World.RunUntil(() => LargeState(cluster) != RepairState.Reading, 60 * Second).ShouldBeTrue();
        LargeState(cluster).ShouldBe(RepairState.Equal);
    }

    /// <summary>The new replica replays the scrub entry, but has a later configuration than the others had then.</summary>
    [Test]
    public void The_digest_of_a_replica_that_has_replaced_a_voter_on_its_node_is_ignored()
    {
        using var cluster = new SimCluster(17, nodes: 4).Led(12 * Second);
        cluster.Await(cluster.Put(1, Key, "right")).Type.ShouldBe(FrameType.WriteReply);
        var (partition, leader) = (cluster.PartitionOf(Key), cluster.LeaderOf(Key));
        int[] voters = [.. cluster.WantedOf(partition).Select(node => (int)node.Value)];
        var returning = voters.Last(node => node != leader);
        var spare = Enumerable.Range(1, 4).Except(voters).Single();
        var isHeldBack = true;
        cluster.Network.Sent = (from, type, bytes) =>
        {
            var isOfPartition = type == PeerFrame.Digest && ReplicaReport.TryDecode(bytes)?.Partition == partition;
            cluster.Network.IsLost = (_, _, _) => isHeldBack && isOfPartition && from.Value == returning;
        };
        cluster.World.RunUntil(() => LargeState(cluster) == RepairState.Reading, 5 * Second).ShouldBeTrue();
        cluster.World.RunFor(Second);

        cluster.Want(partition, [.. voters.Select(node => node == returning ? spare : node)]);
        cluster.World.RunUntil(() => cluster.IsSettled(partition), 6 * Second).ShouldBeTrue(cluster.Told);
        LargeState(cluster).ShouldBe(RepairState.Reading);
        isHeldBack = false;
        cluster.Want(partition, voters);
        cluster.World.RunUntil(() => LargeState(cluster) == RepairState.Equal, 60 * Second).ShouldBeTrue(cluster.Told);
        cluster.Running.Sum(node => node.Counters.DifferentReplicas).ShouldBe(0, cluster.Told);
    }

    [Test]
    public void Corruption_is_repaired_before_the_healthy_replicas_are_read()
    {
        using var cluster = Large(15);
        var corrupt = 1 + (cluster.LeaderOf(Key) % 3);
        Stored(cluster, corrupt);
        cluster.World.RunFor(5 * Second); // for merges
        foreach (var path in Stored(cluster, corrupt)) cluster.DiskOf(corrupt).FlipBit(path, 100, 3);
        cluster.World.RunUntil(() => LargeState(cluster) == RepairState.Reading, 60 * Second).ShouldBeTrue();
        cluster[corrupt].Counters.SnapshotsInstalled.ShouldBe(0);
        cluster.World.RunUntil(() => cluster[corrupt].Counters.SnapshotsInstalled > 0, 10 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster.World.RunUntil(() => LargeState(cluster) == RepairState.Equal, 42 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
    }

    /// <summary>While it is replaced, it stores nothing: then there would be no majority.</summary>
    [Test]
    public void A_corrupt_replica_is_not_replaced_while_the_majority_needs_it()
    {
        using var cluster = Started(13);
        Fill(cluster);
        foreach (var path in Stored(cluster, 2)) cluster.DiskOf(2).FlipBit(path, cluster.DiskOf(2).Content(path).Length / 2, 3);
        cluster.Kill(3);
        cluster.World.RunFor(3 * Second);
        foreach (var store in cluster[2].Storage.Partitions)
        {
            try
            {
                store.Dump();
            }
            catch (CorruptionException corruption)
            {
                store.Report(corruption);
            }
        }

        cluster.World.RunFor(10 * Second);
        cluster[2].Storage.Partitions.ShouldContain(store => store.Corruption != null);
        cluster[2].Counters.SnapshotsInstalled.ShouldBe(0);
        for (var i = 0; i < 50; i++) cluster.Await(cluster.Put(1, $"more{i}", "x")).Type.ShouldBe(FrameType.WriteReply);

        cluster.Restart(3);
        cluster.World.RunUntil(() => IsWhole(cluster, 2), 30 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster[2].Counters.SnapshotsInstalled.ShouldBeGreaterThan(0);
        Verify(cluster, 2);
        Repairs.WithoutReason(cluster.Timeline).ShouldBeEmpty();
    }

    [Test]
    public void A_table_that_is_deleted_under_a_running_node_is_written_again()
    {
        using var cluster = Started(12);
        Fill(cluster);
        var paths = Stored(cluster, 1);
        foreach (var store in cluster[1].Storage.Partitions) store.Dump(); // every table is open
        foreach (var path in paths) cluster.DiskOf(1).Delete(path);
        cluster.World.RunUntil(() => cluster[1].Storage.Counters.Corruptions > 0, 20 * Second).ShouldBeTrue();
        cluster.World.RunUntil(() => IsWhole(cluster, 1), 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        cluster[1].Counters.SnapshotsInstalled.ShouldBe(0);
        Verify(cluster, 1);
    }

    /// <summary>One replica was found to differ. No snapshots arrive, so it is not replaced.</summary>
    private static SimCluster WithDifferent(ulong seed, out int different)
    {
        var cluster = Started(seed);
        var leader = cluster.LeaderOf(Key);
        Change(cluster, leader, times: 1, "wrong");
        cluster.Network.IsLost = (_, _, type) => type == PeerFrame.SnapshotBegin;
        cluster.Await(cluster.Put(leader, Key, "right")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunUntil(() => cluster.Running.Any(node => node.HaltedCount == 1), 20 * Second).ShouldBeTrue(string.Join('\n', cluster.Timeline));
        different = cluster.Running.Single(node => node.HaltedCount == 1).Self.Value;
        cluster.World.RunFor(Second);
        return cluster;
    }

    private static SimCluster Started(ulong seed) => new SimCluster(seed, 3, 16, SimCluster.SmallOptions with { ScrubIntervalMs = 5_000 }).Led(12 * Second);

    /// <summary>One partition takes 24 seconds to be read.</summary>
    private static SimCluster Large(ulong seed)
    {
        var cluster = new SimCluster(seed, 3, 16, SimCluster.SmallOptions with { ScrubRate = 100_000 }).Led();
        for (var i = 0; i < 40; i++) cluster.Await(cluster.Put(1, $"{{{Key}}}{i}", new string('v', 60_000))).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(12 * Second);
        return cluster;
    }

    private static RepairState LargeState(SimCluster cluster) => cluster[cluster.LeaderOf(Key)].Coordinator.Scrubber.Expedite(600 * Second, default)
        .Single(repair => repair.Partition == cluster.PartitionOf(Key).Value).State;

    /// <summary>The next put of "right" reaches so many followers as another value, as if they applied it wrongly.</summary>
    private static void Change(SimCluster cluster, int leader, int times, params string[] to) => cluster.Network.Sent = (from, type, bytes) =>
    {
        if (times == 0 || type != PeerFrame.Raft || from.Value != leader || bytes.AsSpan().IndexOf("right"u8) is not (>= 0 and var at)) return;
        times--;
        Encoding.UTF8.GetBytes(to[times % to.Length]).CopyTo(bytes.AsSpan(at));
    };

    private static void Fill(SimCluster cluster)
    {
        var value = new byte[300];
        for (var i = 0; i < 300; i++)
        {
            new Prng((ulong)i).Fill(value);
            cluster.Await(cluster.Put(1, $"{i}", Convert.ToHexString(value))).Type.ShouldBe(FrameType.WriteReply);
        }
    }

    private static List<string> Contents(SimCluster cluster) => [.. cluster.Running.Select(node => node.StoreOf(cluster.PartitionOf(Key))!.Dump())];

    private static IReadOnlyList<RepairEvent> EventsOf(SimCluster cluster, int node) => cluster[node].Coordinator.Scrubber.Events(600 * Second);

    private static int Told(SimCluster cluster, string what) => cluster.Timeline.Count(line => line.Contains(what, StringComparison.Ordinal));

    private static IEnumerable<RepairState> StatesOf(SimCluster cluster) =>
        cluster.Running.SelectMany(node => node.Coordinator.Scrubber.Expedite(20 * Second, default)).Select(partition => partition.State);

    /// <summary>Writes everything to tables. Returns their paths.</summary>
    private static List<string> Stored(SimCluster cluster, int node)
    {
        cluster[node].Storage.RequestFlush();
        cluster.World.RunUntil(() => cluster[node].Storage.Partitions.All(store => store.Durable == store.Applied), 5 * Second).ShouldBeTrue();
        return [.. cluster.DiskOf(node).List("/data/store").Where(name => name.EndsWith(".sst", StringComparison.Ordinal))
            .Select(name => $"/data/store/{name}")];
    }

    private static bool IsWhole(SimCluster cluster, int node) =>
        cluster[node].Storage.ReadStatistics().CorruptTables == 0 && cluster[node].Storage.Partitions.All(store => store.Corruption is null);

    private static void Verify(SimCluster cluster, int node)
    {
        cluster.Kill(node);
        StorageInspection.Verify(cluster.DiskOf(node).Clone(), "/data/store", problem => throw new AssertionException($"{problem}")).ShouldBe(0);
        cluster.Restart(node);
        cluster.World.RunUntil(cluster.EveryPartitionIsLed, 10 * Second).ShouldBeTrue();
        cluster.World.RunFor(2 * Second);
    }
}
