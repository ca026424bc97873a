using System.Text;
using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.KeyHistories;

/// <summary>Key histories in a cluster: policies, authors and limits.</summary>
[TestFixture]
internal sealed class ClusterHistoryTests
{
    private const long Second = 1_000_000_000;
    private const string Key = "{shop}/k";

    [Test]
    public void A_primary_with_an_outdated_topology_still_records()
    {
        using var cluster = Started(SimCluster.SmallOptions);
        var stale = (cluster.LeaderOf(Key) % 3) + 1;
        Enable(cluster, "{shop}/");
        var store = cluster[stale].StoreOf(cluster.PartitionOf(Key))!;
        store.Policies!.Find(SimWriter.Utf8(Key)).ShouldNotBeNull("each replica has the policy from the log");

        // An entry without a note is what such a primary logs.
        var replica = cluster[cluster.LeaderOf(Key)].Replicas.Single(one => one.Id == store.Id);
        var write = Core.Node.Replicas.Writes.PendingWrite.Of([WriteOperation.Put(Key, "1")], store.Id, false, long.MaxValue, new Ignored());
        replica.Shard.TryPostWrite(write).ShouldBeTrue();
        cluster.World.RunFor(Second);

        History(cluster, Key).Changes.Select(change => (change.Kind, change.Author)).ShouldBe([(RecordedChangeKind.Put, "unknown")]);
    }

    [Test]
    public void Writers_cannot_outrun_the_trimming()
    {
        using var cluster = Started(SimCluster.SmallOptions with { HistoryBytes = 50_000 });
        Enable(cluster, "{shop}/");
        var primary = cluster.LeaderOf(Key);
        var replies = new List<SimReply>();

        for (var i = 0; i < 200; i++)
        {
            replies.Add(cluster.Put(primary, $"{Key}{i}", new string('v', 30_000), timeoutMs: 5));
            cluster.World.RunFor(Second / 100);
        }

        OpenLoad.MustBeRefused(cluster, replies, OverloadCause.HistorySize);
    }

    [Test]
    public void A_merged_write_keeps_its_author_and_has_the_times_of_its_write_and_its_merge()
    {
        using var cluster = Started(SimCluster.SmallOptions);
        Enable(cluster, "{shop}/");
        foreach (var other in (ushort[])[1, 2]) cluster.Network.Cut(new NodeId(3), new NodeId(other));
        cluster.World.RunFor(5 * Second);
        var link = new SimLink(cluster, new Prng(1)) { Author = new Author(AuthorKind.Token, "edge", "10.0.0.3") };
        new SimWriter(link, new CoordinationHistory(), "w").Send(3, WriteMode.Fast, [WriteOperation.Put(Key, "1")], 2_000, failure => failure.ShouldBeNull());
        cluster.World.RunFor(5 * Second);
        cluster.Crash(3);
        cluster.Restart(3);
        cluster.Network.Heal();
        cluster.World.RunFor(10 * Second);

        var change = History(cluster, Key).Changes.ShouldHaveSingleItem();
        change.Author.ShouldBe("edge from 10.0.0.3");
        change.TimeMs.ShouldBeInRange(change.Revision.WallMs - 10, change.Revision.WallMs);
        change.MergedMs.ShouldBeGreaterThan(change.Revision.WallMs + 4_000);
    }

    [Test]
    public void Keys_that_come_and_go_keep_the_limit_and_spare_a_quiet_prefix()
    {
        using var cluster = Started(SimCluster.SmallOptions with { HistoryBytes = 50_000 });
        Enable(cluster, "{shop}/");
        Enable(cluster, "{shop}/jobs/");
        foreach (var value in (string[])["1", "2"]) cluster.BodyOf(cluster.Put(1, Key, value));
        var beganMs = History(cluster, "{shop}/jobs/0").CompleteSinceMs;
        for (var i = 0; i < 600; i++)
        {
            cluster.BodyOf(cluster.Put(1, $"{{shop}}/jobs/{i}", "job"));
            cluster.BodyOf(cluster.Delete(1, $"{{shop}}/jobs/{i}"));
            cluster.World.RunFor(Second / 200);
        }

        cluster.World.RunFor(Second);
        SizesOf(cluster).ShouldAllBe(bytes => bytes > 30_000 && bytes <= 50_000);
        History(cluster, Key).Changes.Count.ShouldBe(2);
        History(cluster, "{shop}/jobs/599").Changes.Count.ShouldBe(2);
        History(cluster, "{shop}/jobs/0").CompleteSinceMs.ShouldBeGreaterThan(beganMs + 2_000);
        cluster[cluster.LeaderOf(Key)].Report().Usage.KeyHistoryBytes.ShouldBe((ulong)SizesOf(cluster)[0]);
    }

    [Test]
    public void Old_values_go_after_their_time_and_all_go_with_the_policy()
    {
        using var cluster = Started(SimCluster.SmallOptions);
        Enable(cluster, "{shop}/", forMs: 20_000);
        foreach (var value in (string[])["1", "2"]) cluster.BodyOf(cluster.Put(1, Key, value));
        cluster.World.RunFor(19 * Second);
        History(cluster, Key).Changes.Count.ShouldBe(2);
        cluster.World.RunFor(8 * Second);
        History(cluster, Key).Changes.Count.ShouldBe(1);

        cluster.BodyOf(cluster.SendChange(1, new ChangeRequest.DisableHistory("{shop}/"u8.ToArray())));
        cluster.World.RunFor(2 * Second);
        SizesOf(cluster).ShouldBe([0, 0, 0]);
    }

    [Test]
    [Slow]
    public void A_full_disk_gets_the_space_of_the_histories_back()
    {
        const int MiB = 1 << 20;
        using var cluster = Started(SimCluster.SmallOptions with
        {
            WalRetentionBytes = MiB,
            Storage = new Core.Storage.StorageOptions { ReservedSpaceBytes = 32 * MiB, BallastBytes = 0, TableBytes = 2 * MiB },
        });
        Enable(cluster, "{shop}/");
        var value = new byte[64 << 10];
        for (var i = 0; i < 300; i++)
        {
            new Random(i).NextBytes(value);
            WriteOperation[] put = [WriteOperation.Put($"{Key}{i % 15}", value)];
            cluster.BodyOf(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, put)));
        }

        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + (26 * MiB);
        cluster.World.RunUntil(() => cluster.Running.All(node => node.Storage.LacksSpace), 20 * Second).ShouldBeTrue();
        cluster.World.RunUntil(() => cluster.Running.All(node => !node.Storage.LacksSpace), 90 * Second).ShouldBeTrue(cluster.Told);

        cluster.World.RunFor(3 * Second);
        SizesOf(cluster).ShouldAllBe(bytes => bytes <= 4 * MiB);
        cluster[1].Health!.Sentence.ShouldContain("key histories are shortened");
    }

    /// <summary>The history has 6 MiB, and the reserve 64.</summary>
    [TestCase(1, 60, 20, false)]
    [TestCase(3, 20, 20, false)]
    [TestCase(1, 60, 250, true, Category = "Slow")]
    public void A_history_shrinks_only_if_that_helps_and_for_a_minority_only_in_a_long_shortage(
        int nodes, int freeMiB, int seconds, bool shrinks)
    {
        using var cluster = Started(SimCluster.SmallOptions with
        {
            Storage = new Core.Storage.StorageOptions { ReservedSpaceBytes = 64 << 20, BallastBytes = 0 },
        });
        Enable(cluster, "{shop}/");
        var value = new byte[64 << 10];
        WriteOperation[] puts = [.. Enumerable.Range(0, 96).Select(n => WriteOperation.Put($"{Key}{n}", value))];
        cluster.BodyOf(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, puts)));
        cluster.World.RunFor(2 * Second);

        foreach (var disk in Enumerable.Range(cluster.LeaderOf(Key), nodes).Select(n => cluster.DiskOf((n % 3) + 1)))
            disk.CapacityBytes = disk.UsedBytes + (freeMiB << 20);
        cluster.World.RunFor(seconds * Second);
        SizesOf(cluster).Min().ShouldBeInRange(shrinks ? 63 << 16 : 96 << 16, shrinks ? 64 << 16 : 97 << 16);
        cluster.Timeline.Any(line => line.Contains("lose their oldest changes, because")).ShouldBe(shrinks);
    }

    private static SimCluster Started(NodeOptions options) => new SimCluster(1, 3, 16, options).Led(3 * Second);

    private static void Enable(SimCluster cluster, string prefix, ulong forMs = 0)
    {
        cluster.BodyOf(cluster.SendChange(1, new ChangeRequest.EnableHistory(Encoding.UTF8.GetBytes(prefix), ForMs: forMs)));
        cluster.World.RunFor(Second);
    }

    private static KeyHistory History(SimCluster cluster, string key)
    {
        var request = new KeyHistoryRequest(HistoryScope.Key, Encoding.UTF8.GetBytes(key)) { Partition = cluster.PartitionOf(key).Value };
        return KeyHistoryReply.Decode(cluster.BodyOf(cluster.Send(1, FrameType.KeyHistory, request.Encode))).Keys.ShouldHaveSingleItem();
    }

    private static long[] SizesOf(SimCluster cluster) =>
        [.. cluster.Running.Select(node => StoredHistories.CheckSizes(node.StoreOf(cluster.PartitionOf(Key))!))];

    private sealed class Ignored : Core.Node.Replicas.Writes.IWriteCompletion
    {
        public void Complete(Core.Node.Replicas.Writes.PendingWrite write, in Core.Node.Replicas.Writes.WriteEnd end) => write.Release();
    }
}
