using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Requests.Data;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Simulation.OpenLoad;

namespace KvStore.Tests.Node.Admission;

/// <summary>Provokes the causes that no test of a feature provokes.</summary>
internal sealed class OverloadCauseTests
{
    private const string Key = "k";

    [Test]
    public void Each_cause_is_in_the_runbook_and_in_a_test()
    {
        var runbook = File.ReadAllText(Path.Combine(SourceFiles.Root, "docs/runbooks/overloaded.md"));
        var tests = Directory.GetFiles(Path.Combine(SourceFiles.Root, "KvStore.Tests"), "*Tests.cs", SearchOption.AllDirectories)
            .Select(File.ReadAllText).ToList();
        foreach (var field in typeof(OverloadCause).GetFields())
        {
            if (field.GetValue(null) is not OverloadCause cause) continue;
            runbook.ShouldContain($"`{cause.Name}`");
            tests.Exists(test => test.Contains($"OverloadCause.{field.Name}", StringComparison.Ordinal)).ShouldBeTrue(field.Name);
        }
    }

    [TestCase(32 << 20)]
    [TestCase(100_000)]
    public void Followers_that_hang_stall_the_partition_or_fill_its_quota(int quota)
    {
        using var cluster = new SimCluster(1, 3, 16, Options with { MaxGroupUncommittedBytes = quota }).Led(2_000 * Ms);
        var primary = cluster.LeaderOf(Key);
        foreach (var node in Enumerable.Range(1, 3).Except([primary])) cluster.SchedulerOf(node).IsHeld = lane => lane == "wal";

        var replies = Burst(cluster, primary, 100);

        MustBeRefused(cluster, replies, quota > 100_000 ? OverloadCause.StalledPartition : OverloadCause.UncommittedPerPartition);
    }

    [Test]
    [Slow]
    public void A_hung_flush_throttles_writes_and_then_stalls_them()
    {
        using var cluster = new SimCluster(1).Led(2_000 * Ms);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => lane == "flush";
        var put = Put(ValueBytes);

        var replies = Send(cluster, 100, 4, key => put([.. "{a}"u8, .. key]), timeoutMs: 300);
        cluster.World.RunFor(4_000 * Ms);

        MustBeRefused(cluster, replies, OverloadCause.WriteThrottle);
        MustBeRefused(cluster, replies, OverloadCause.WriteStall);
    }

    [Test]
    [Slow]
    public void A_node_that_is_cut_off_limits_its_detached_writes()
    {
        using var cluster = new SimCluster(1, 3, 16, Options with { MemoryDivisor = 16 }).Led(2_000 * Ms);
        cluster.Kill(2);
        cluster.Kill(3);
        cluster.World.RunFor(8_000 * Ms);
        var value = new string('v', 1 << 20);

        var replies = Enumerable.Range(0, 16).Select(i => cluster.Await(cluster.Put(1, $"k{i}", value, WriteMode.Fast))).ToList();

        MustBeRefused(cluster, replies, OverloadCause.DetachedWrites);
    }

    [Test]
    [Slow]
    public void Large_writes_overload_the_link_to_the_primary()
    {
        using var cluster = WithSyncs(2, 2, 2);
        cluster.Network.Delay = (_, _, _) => 150 * Ms;
        var (other, value) = ((cluster.LeaderOf(Key) % 3) + 1, new string('v', ValueBytes));
        var replies = new List<SimReply>();

        for (var i = 0; i < 1_400; i++)
        {
            replies.Add(cluster.Put(other, Key, value));
            cluster.World.RunFor(5 * Ms);
        }

        MustBeRefused(cluster, replies, OverloadCause.PeerLink);
    }

    [Test]
    [Slow]
    public void Fast_deletions_wait_for_a_disk_that_does_not_read()
    {
        using var cluster = new SimCluster(1, 3, 16, blockCacheBytes: 0).Led(2_000 * Ms);
        var primary = cluster.LeaderOf(Key);
        Burst(cluster, primary, 100);
        cluster.SchedulerOf(primary).IsHeld = lane => lane.StartsWith("cold", StringComparison.Ordinal);

        var replies = Enumerable.Range(0, 2_000).Select(_ => cluster.Delete(primary, "{k}0", WriteMode.Fast)).ToList();
        cluster.World.RunFor(100 * Ms);

        MustBeRefused(cluster, replies, OverloadCause.DiskReads);
    }

    [Test]
    public void An_overloaded_connection_loses_its_puts_and_keeps_its_renewals_and_lock_releases()
    {
        using var cluster = new SimCluster(1).Led();
        var key = "k"u8.ToArray();

        WriteOperation[] operations = [WriteOperation.Put(Key, "v"), WriteOperation.Renew(key, 7), WriteOperation.Revoke(key, 7)];
        var replies = operations.Select(operation =>
        {
            var reply = new SimReply();
            var deadlineNs = cluster[1].Coordinator.ThisNode.NowNs + (5_000 * Ms);
            var context = new RequestContext { Sink = reply, Id = 1, DeadlineNs = deadlineNs, IsExcess = true };
            cluster[1].Coordinator.Submit(WriteKeys.Of(new ByteBuffer(), WriteMode.Strong, [operation]), context);
            return cluster.Await(reply);
        }).ToList();

        replies.Select(reply => reply.Error?.Code == KvError.Overloaded).ShouldBe([true, false, false]);
        MustBeRefused(cluster, replies, OverloadCause.ConnectionBacklog);
    }

    private static List<SimReply> Burst(SimCluster cluster, int node, int count)
    {
        var value = new string('v', ValueBytes);
        var replies = Enumerable.Range(0, count).Select(i => cluster.Put(node, $"{{{Key}}}{i}", value)).ToList();
        cluster.World.RunFor(4_000 * Ms);
        return replies;
    }
}
