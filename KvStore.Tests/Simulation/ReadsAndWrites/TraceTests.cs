using System.Text;
using KvStore.Core.Timelines;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Sites;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>After a slow request, the nodes say where its time went, and they blame the right one.</summary>
internal sealed class TraceTests
{
    private const long Millisecond = 1_000_000;
    private const string Key = "key";

    [TestCase(true, WriteMode.Strong)]
    [TestCase(false, WriteMode.Strong)]
    [TestCase(false, WriteMode.Fast)]
    public void The_disk_of_the_primary_is_slow(bool askPrimary, WriteMode mode)
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        cluster.SchedulerOf(primary).LaneDelays["wal"] = 300 * Millisecond;

        // With two working followers, a strong write would not wait for the primary's disk.
        cluster.SchedulerOf(OtherThan(primary)).IsHeld = lane => lane == "wal";
        var asked = askPrimary ? primary : OtherThan(primary);
        var steps = Traced(cluster, asked, mode, out var tookMs);
        tookMs.ShouldBeInRange(300, 700);
        var slowest = steps.MaxBy(step => step.TookUs);
        (slowest.Kind, slowest.Node).ShouldBe((StepKind.Fsync, (ushort)primary), Shown(steps));
        steps.Where(step => step != slowest).ShouldAllBe(step => step.TookUs < 10_000, Shown(steps));
        steps.Any(step => step.Kind == StepKind.Way && step.Node == asked && step.To == primary).ShouldBe(!askPrimary, Shown(steps));
        LineOf(cluster, asked).ShouldContain($": fsync {slowest.TookUs / 1000} on sim{primary}");
    }

    [Test]
    public void The_followers_sync_before_the_primary()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["wal"] = (node == primary ? 400 : 50) * Millisecond;
        var steps = Traced(cluster, primary, WriteMode.Strong, out _);
        var slow = steps.Where(step => step.TookUs > 10_000).Select(step => (step.Kind, (int)step.Node));
        slow.ShouldBe(Enumerable.Range(1, 3).Except([primary]).Select(node => (StepKind.Fsync, node)), ignoreOrder: true, Shown(steps));
    }

    [Test]
    public void The_disks_of_both_followers_are_slow()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        int[] followers = [.. Enumerable.Range(1, 3).Where(node => node != primary)];
        cluster.SchedulerOf(followers[0]).LaneDelays["wal"] = 300 * Millisecond;
        cluster.SchedulerOf(followers[1]).LaneDelays["wal"] = 900 * Millisecond;
        var steps = Traced(cluster, primary, WriteMode.Strong, out _);
        var fsyncs = steps.Where(step => step.Kind == StepKind.Fsync).ToDictionary(step => (int)step.Node, step => step.TookUs / 1000);
        fsyncs.Keys.ShouldBe([primary, followers[0]], ignoreOrder: true, "the second copy is what the write waited for");
        fsyncs[primary].ShouldBeLessThan(10u);
        fsyncs[followers[0]].ShouldBeInRange(290u, 700u);
        LineOf(cluster, primary).ShouldContain($"fsync {fsyncs[followers[0]]} on sim{followers[0]}");
    }

    [Test]
    public void The_network_is_slow()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        var asked = OtherThan(primary);
        cluster.Network.Delay = (from, to, _) => (from.Value == asked && to.Value == primary) || (from.Value == primary && to.Value == asked)
            ? 200 * Millisecond
            : 0;
        var steps = Traced(cluster, asked, WriteMode.Strong, out _);
        var slow = steps.Where(step => step.TookUs > 2_000).ToList();
        slow.Select(step => (step.Kind, (int)step.Node, (int)step.To)).ShouldBe([(StepKind.Way, asked, primary), (StepKind.Way, primary, asked)], Shown(steps));
        slow.ShouldAllBe(step => step.TookUs > 190_000 && step.TookUs < 210_000, Shown(steps));
    }

    [Test]
    public void There_was_no_primary()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        var asked = OtherThan(primary);
        cluster.Kill(primary);
        var steps = Traced(cluster, asked, WriteMode.Strong, out _);
        var slowest = steps.MaxBy(step => step.TookUs);
        (slowest.Kind, slowest.Node).ShouldBe((StepKind.Search, (ushort)asked), Shown(steps));
        LineOf(cluster, asked).ShouldContain($": search for the primary {slowest.TookUs / 1000} on sim{asked}");
    }

    /// <summary>The first primary had logged it and waited for its disk, as it is alone in its zone. The one that answered counts.</summary>
    [Test]
    public void Another_node_took_over_and_did_it()
    {
        using var scene = new SiteScene("abb");
        scene.Pass(3);
        var (cluster, primary) = (scene.Cluster, 1);
        var key = scene.Keys.First(key => cluster.LeaderOf(key) == primary);
        cluster.SchedulerOf(primary).IsHeld = lane => lane is "wal" or "wal-supply" or "flush";
        var term = cluster[primary].StatusOf(cluster.PartitionOf(key))!.Read().Term.Value;
        var start = cluster.World.NowNs;
        var id = IdempotencyId.Of((ulong)cluster.ClockOf(primary).WallMs + 60_000, "once"u8);
        var written = cluster.Await(cluster.Put(primary, key, "value", timeoutMs: 15_000, id: id)).Written;
        written.Primary.ShouldNotBe((ushort)primary);
        var steps = StepsOf(cluster, primary, TimesRequest.OfWrite(written.Partition, written.Revision.Index), start);
        var slowest = steps.MaxBy(step => step.TookUs);
        (slowest.Kind, (int)slowest.Node).ShouldBe((StepKind.Search, primary), Shown(steps));

        // It had the write on its disk before the first primary was given up, so no time went there.
        written.Revision.Term.ShouldBe(term);
        steps.ShouldContain(step => step.Kind == StepKind.Way && step.To == written.Primary, Shown(steps));
        steps.ShouldContain(step => step.Kind == StepKind.Confirmation && step.Node == written.Primary, Shown(steps));
    }

    [TestCase(true)]
    [TestCase(false)]
    public void A_get_waited_for_the_disk(bool askPrimary)
    {
        using var cluster = new SimCluster(1, blockCacheBytes: 0).Led();
        cluster.Await(cluster.Put(1, Key, "value")).Type.ShouldBe(FrameType.WriteReply);
        var primary = cluster.LeaderOf(Key);
        var asked = askPrimary ? primary : OtherThan(primary);
        cluster[primary].Storage.FlushAll();
        foreach (var lane in Enumerable.Range(0, 16)) cluster.SchedulerOf(primary).LaneDelays[$"client-reads-cold-{lane}"] = 300 * Millisecond;
        var steps = Get("value");
        var slowest = steps.MaxBy(step => step.TookUs);
        (slowest.Kind, slowest.Node).ShouldBe((StepKind.Queue, (ushort)primary), Shown(steps));

        // The next one is answered from memory, and its trace is not confused with the one before.
        cluster.Await(cluster.Put(1, Key, "another")).Type.ShouldBe(FrameType.WriteReply);
        Get("another").Select(step => step.Kind).ShouldBe(askPrimary ? [] : [StepKind.Elsewhere]);

        IReadOnlyList<TimelineStep> Get(string value)
        {
            var start = cluster.World.NowNs;
            cluster.Await(cluster.Get(asked, Key, ReadConsistency.Local)).Value.ShouldBe(value);
            return StepsOf(cluster, asked, TimesRequest.OfGet(cluster.PartitionOf(Key).Value, Encoding.UTF8.GetBytes(Key)), start);
        }
    }

    [Test]
    public void The_log_has_ten_lines_a_second_and_counts_the_others()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["wal"] = 200 * Millisecond;
        List<SimReply> writes = [.. Enumerable.Range(0, 25).Select(i => cluster.Put(primary, Key, $"{i}"))];
        cluster.World.RunUntil(() => writes.All(write => write.IsDone), 5_000 * Millisecond).ShouldBeTrue();
        cluster.World.RunFor(1_500 * Millisecond);
        LinesOf(cluster, primary).Count().ShouldBe(10);
        cluster.Await(cluster.Put(primary, Key, "last"));
        cluster.World.RunFor(100 * Millisecond);
        LineOf(cluster, primary).ShouldEndWith("(15 more were slow since the last such line)");
        cluster.Timeline.ShouldNotContain(line => line.Contains(Key, StringComparison.Ordinal));
    }

    [Test]
    public void A_write_that_failed_is_logged_with_its_error()
    {
        using var cluster = NewCluster();
        var primary = cluster.LeaderOf(Key);
        foreach (var node in Enumerable.Range(1, 3).Where(node => node != primary)) cluster.SchedulerOf(node).IsHeld = lane => lane == "wal";
        cluster.Await(cluster.Put(primary, Key, "value", timeoutMs: 500)).Error.ShouldNotBeNull();
        cluster.World.RunFor(100 * Millisecond);
        LineOf(cluster, primary).ShouldContain("deadline_exceeded: confirmation 5");
    }

    [Test]
    public void A_renewal_that_the_primary_holds_is_not_logged_as_slow()
    {
        using var cluster = NewCluster();
        var (primary, name) = (cluster.LeaderOf(Key), Encoding.UTF8.GetBytes(Key));
        Write(WriteOperation.Grant(name, 1, TimeSpan.FromSeconds(15)));

        // The first renewal is not held. The third arrives just after the second has left, and waits a whole interval.
        Write(WriteOperation.Renew(name, 1));
        Write(WriteOperation.Renew(name, 1));
        var startNs = cluster.World.NowNs;
        Write(WriteOperation.Renew(name, 1));
        (cluster.World.NowNs - startNs).ShouldBeGreaterThan(200 * Millisecond);
        cluster.World.RunFor(1_500 * Millisecond);
        LinesOf(cluster, primary).ShouldBeEmpty();

        void Write(WriteOperation operation) => cluster
            .Await(cluster.Send(primary, FrameType.Write, output => WriteRequest.Encode(output, WriteMode.Strong, [operation])))
            .Type.ShouldBe(FrameType.WriteReply);
    }

    /// <summary>The logs are idle. A lane that still works for the elections would take the next write along, before its delay counts.</summary>
    private static SimCluster NewCluster()
    {
        var cluster = new SimCluster(1).Led();
        cluster.World.RunFor(50 * Millisecond);
        return cluster;
    }

    private static int OtherThan(int node) => node == 1 ? 2 : 1;

    private static IReadOnlyList<TimelineStep> Traced(SimCluster cluster, int asked, WriteMode mode, out long tookMs)
    {
        var start = cluster.World.NowNs;
        var written = cluster.Await(cluster.Put(asked, Key, "value", mode)).Written;
        tookMs = (cluster.World.NowNs - start) / Millisecond;
        var steps = StepsOf(cluster, asked, TimesRequest.OfWrite(written.Partition, written.Revision.Index), start);
        (steps.Max(step => step.AtUs + step.TookUs) / 1000).ShouldBeInRange((uint)tookMs - 1, (uint)tookMs + 1, Shown(steps));
        cluster.World.RunFor(1_000 * Millisecond);
        return steps;
    }

    private static IReadOnlyList<TimelineStep> StepsOf(SimCluster cluster, int asked, TimesRequest request, long startNs)
    {
        var reply = TimesReply.Decode(cluster.Await(cluster.Send(asked, FrameType.Times, request.Encode)).Body);
        return Timeline.Of(request.IsWrite, reply.Nodes, (cluster.World.NowNs - startNs) / 1000);
    }

    private static string LineOf(SimCluster cluster, int node) => LinesOf(cluster, node).LastOrDefault(string.Join('\n', cluster.Timeline));

    private static IEnumerable<string> LinesOf(SimCluster cluster, int node) =>
        cluster.Timeline.Where(line => line.Contains($" n{node} slow: ", StringComparison.Ordinal));

    private static string Shown(IEnumerable<TimelineStep> steps) => string.Join('\n', steps);
}
