using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Daemon.Ctl.Diagnose.Doctor;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Disks;

/// <summary>What kvd stores on its own account has a limit, is named in the status, and can be freed on a full disk.</summary>
[TestFixture]
internal sealed class RetentionTests
{
    private const long Second = 1_000_000_000;
    private const int MiB = 1 << 20;
    private const string Key = "{etcd}key";

    [Test]
    public void The_history_keeps_its_limit_through_a_power_cut_and_a_late_watch_is_told()
    {
        using var cluster = WithHistory(SimCluster.SmallOptions with { HistoryBytes = MiB });
        Overwrite(cluster, 30);
        for (var node = 1; node <= 3; node++) cluster.Crash(node);
        for (var node = 1; node <= 3; node++) cluster.Restart(node);
        Overwrite(cluster.Led(), 30);
        cluster.World.RunFor(2 * Second);

        // A row has two values of 64 KiB, so seven fit beside the newest.
        OldestRows(cluster).ShouldBe([54, 54, 54]);
        History(cluster, from: 52).Oldest.ShouldBe(54);
        History(cluster, from: 54).Changes.Count.ShouldBe(8);
        cluster[cluster.LeaderOf(Key)].Report().Usage.HistoryBytes.ShouldBeInRange(7ul << 17, 8ul << 17);
    }

    [Test]
    public void A_compaction_drops_its_rows_when_running_watches_have_had_time()
    {
        using var cluster = WithHistory(SimCluster.SmallOptions);
        Overwrite(cluster, 10);
        Call(cluster, new EtcdCall { Compact = new CompactionRequest { Revision = 8 } });
        cluster.World.RunFor(5 * Second);
        OldestRows(cluster).ShouldBe([1, 1, 1]);
        cluster.World.RunFor(10 * Second);
        OldestRows(cluster).ShouldBe([8, 8, 8]);
    }

    [Test]
    public void One_large_revision_does_not_take_the_history_below_its_floor()
    {
        using var cluster = WithHistory(SmallReserve);
        Overwrite(cluster, 10);
        WriteOperation[] puts = [.. Enumerable.Range(0, 96).Select(n => WriteOperation.Put($"{Key}{n}", Noise(n)))];
        cluster.BodyOf(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, puts)));
        Overwrite(cluster, 1);
        Fill(cluster);

        OldestRows(cluster).ShouldBe([12, 12, 12]);
        cluster.Timeline.ShouldContain(line => line.Contains("loses its oldest revisions, because"));
    }

    [Test]
    [Slow]
    public void A_full_disk_gets_the_space_of_deleted_and_expired_values_back([Values] bool expires)
    {
        using var cluster = Started(SmallReserve);
        for (var i = 0; i < 500; i++) Write(cluster, WriteOperation.Put($"k{i}", Noise(i)) with { TtlMs = expires ? 30_000ul : 0 });
        Fill(cluster);
        WriteOperation[] deletions = [.. Enumerable.Range(0, 500).Select(i => WriteOperation.Delete($"k{i}"))];
        if (!expires) cluster.BodyOf(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, deletions, perPartition: true)));

        AwaitSpace(cluster);
    }

    [Test]
    [Slow]
    public void The_log_that_is_kept_for_followers_does_not_fill_a_small_disk()
    {
        using var cluster = Started(SmallReserve with { WalRetentionBytes = 1L << 30 });
        for (var node = 1; node <= 3; node++) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + (52 * MiB);
        Overwrite(cluster, 500, pauseNs: Second / 50);
        cluster.Timeline.ShouldNotContain(line => line.Contains("is full", StringComparison.Ordinal));
    }

    [Test]
    public void The_journal_drops_its_oldest_conflicts()
    {
        using var cluster = Started(SimCluster.SmallOptions with { JournalBytes = 3_500 });
        foreach (var other in (ushort[])[1, 2]) cluster.Network.Cut(new NodeId(3), new NodeId(other));
        cluster.World.RunFor(5 * Second);
        for (var i = 0; i < 10; i++)
        {
            cluster.Await(cluster.Put(3, $"{{t}}{i}", new string('v', 900), WriteMode.Fast)).Written.Detached.ShouldBeTrue();
            Write(cluster, WriteOperation.Put($"{{t}}{i}", "winner"));
        }

        cluster.Network.Heal();
        cluster.World.RunFor(20 * Second);
        var page = cluster.BodyOf(cluster.Send(1, FrameType.Conflicts, new ConflictId(cluster.PartitionOf("{t}").Value, 0, 0).Encode));
        ConflictsReply.Decode(page).Conflicts.Select(kept => Encoding.UTF8.GetString(kept.Conflict.Key.Span)).ShouldBe(["{t}7", "{t}8", "{t}9"]);
        cluster[1].Health!.Sentence.ShouldContain("conflict journal");
    }

    [Test]
    public void Long_lived_ids_are_refused_at_their_limit_until_some_expire()
    {
        using var cluster = Started(SimCluster.SmallOptions with { IdBytes = 1_000 });
        for (var i = 0; i < 100; i++) Put($"{i}", seconds: 140);
        cluster.World.RunFor(3 * Second);
        Put("long", seconds: 600).Error.ShouldNotBeNull().Message.ShouldContain("idempotency ids");
        Put("short", seconds: 65).Error.ShouldBeNull();
        cluster[1].Health!.Sentence.ShouldContain("idempotency ids");
        cluster.World.RunFor(30 * Second);
        Put("long", seconds: 600).Error.ShouldBeNull();

        SimReply Put(string name, ulong seconds) =>
            cluster.Await(cluster.Put(1, "k", "v", id: IdempotencyId.Of(cluster[1].TimeMs + (seconds * 1000), Encoding.UTF8.GetBytes(name))));
    }

    [Test]
    public void One_token_cannot_take_the_leases_of_the_others_even_after_a_failover()
    {
        using var cluster = Started(SimCluster.SmallOptions);
        var primary = cluster.LeaderOf(Key);
        var (node, id) = ((primary % 3) + 1, 0ul);
        Grant("shop", Limits.LeasesPerPartition).ShouldBe(Limits.LeasesPerPartition);
        cluster.Crash(primary);
        cluster.Restart(primary);
        cluster.Led(40 * Second);

        Grant("shop", 100).ShouldBe(0);
        Diagnosis.Of(cluster[1].Health!, default).ShouldContain(finding => finding.What.EndsWith("10000 of them of the token shop"));
        Grant("billing", 1_100).ShouldBe(1_000);

        int Grant(string token, int count) => Enumerable.Range(0, count).Chunk(100)
            .Sum(some => Array.ConvertAll(some, _ => Send(token)).Count(reply => cluster.Await(reply).Error is null));

        SimReply Send(string token)
        {
            using var body = new FrameBuffer();
            WriteRequest.Encode(body, WriteMode.Strong, [WriteOperation.Grant(Encoding.UTF8.GetBytes(Key), ++id, TimeSpan.FromDays(30))]);
            var reply = new SimReply();
            var principal = new Principal(Identity.Token, "", new AccessToken(token, AccessRole.Write) { Hash = AccessToken.NoHash });
            var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = cluster.World.NowNs + (5 * Second), Principal = principal };
            new RequestFrame { Type = FrameType.Write, Body = body.Written, Context = context }.SubmitTo(cluster[node].Coordinator);
            return reply;
        }
    }

    private static NodeOptions SmallReserve => SimCluster.SmallOptions with
    {
        WalRetentionBytes = MiB,
        Storage = new StorageOptions { ReservedSpaceBytes = 32 * MiB, BallastBytes = 0, TableBytes = 2 * MiB },
    };

    private static SimCluster Started(NodeOptions options) => new SimCluster(1, 3, 16, options).Led(3 * Second);

    private static SimCluster WithHistory(NodeOptions options)
    {
        var cluster = Started(options);
        Call(cluster, new EtcdCall { Enable = new EmptyRequest() });
        return cluster;
    }

    private static void Call(SimCluster cluster, EtcdCall call) => CallReply.Decode(cluster.BodyOf(cluster.Send(1, FrameType.EtcdWrite, call.ToByteArray())));

    private static void Write(SimCluster cluster, WriteOperation operation) =>
        cluster.BodyOf(cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [operation])));

    private static byte[] Noise(int seed)
    {
        var value = new byte[64 << 10];
        new Random(seed).NextBytes(value);
        return value;
    }

    private static void Overwrite(SimCluster cluster, int times, long pauseNs = 1)
    {
        for (var i = 0; i < times; i++)
        {
            Write(cluster, WriteOperation.Put(Key, Noise(i)));
            cluster.World.RunFor(pauseNs);
        }
    }

    /// <summary>Leaves each disk somewhat less than its reserve.</summary>
    private static void Fill(SimCluster cluster)
    {
        cluster.World.RunFor(2 * Second);
        for (var node = 1; node <= 3; node++) cluster.DiskOf(node).CapacityBytes = cluster.DiskOf(node).UsedBytes + (24 * MiB);
        cluster.World.RunFor(10 * Second);
        cluster.Await(cluster.Put(1, "other", "v")).Error.ShouldNotBeNull().Code.ShouldBe(KvError.DiskFull);
    }

    private static void AwaitSpace(SimCluster cluster)
    {
        cluster.World.RunUntil(() => cluster.Running.All(node => !node.Storage.LacksSpace), 60 * Second).ShouldBeTrue(cluster.Told);
        cluster.World.RunFor(3 * Second);
        Write(cluster, WriteOperation.Put("other", "v"));
    }

    private static HistoryReply History(SimCluster cluster, long from) =>
        HistoryReply.Decode(cluster.BodyOf(cluster.Send(1, FrameType.History, new HistoryRequest(EtcdKeys.All, from).Encode)));

    private static IEnumerable<long> OldestRows(SimCluster cluster) => cluster.Running.Select(node =>
    {
        using var view = node.StoreOf(cluster.PartitionOf(Key))!.PinBoth();
        return new EtcdHistoryView(view, mayWait: true).OldestRow();
    });
}
