using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>Scans may take long: they wait for each other, but not beyond their deadline.</summary>
internal sealed class LateScanTests
{
    private const long Millisecond = 1_000_000;

    [Test]
    public void Many_scans_wait_for_each_other_and_those_that_are_late_are_not_begun()
    {
        using var cluster = new SimCluster(1).Led();

        // A smaller scan needs no worker.
        cluster.Await(cluster.Put(1, "key", new string('v', 70_000))).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(200 * Millisecond);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).LaneDelays["scans-0"] = 100 * Millisecond;
        var scans = Enumerable.Range(0, 30).Select(_ => Scan(cluster, timeoutMs: 1_000)).ToList();
        cluster.Await(cluster.Put(1, "other", "value")).Type
            .ShouldBe(FrameType.WriteReply, "writes do not wait for scans");
        scans.Count(scan => scan.IsDone).ShouldBeLessThan(5);
        cluster.World.RunFor(4_000 * Millisecond);
        scans.Count(scan => scan.Type == FrameType.ScanReply).ShouldBeInRange(1, 15);
        scans.Where(scan => scan.Type != FrameType.ScanReply).Select(scan => scan.Error!.Code).Distinct().ShouldBe([KvError.DeadlineExceeded]);
    }

    /// <summary>Otherwise others would wait until it is passed, however long it is.</summary>
    [Test]
    public void A_page_ends_within_a_long_run_of_records_that_are_gone()
    {
        using var cluster = new SimCluster(1).Led();
        for (var batch = 0; batch < 12; batch++)
        {
            cluster.Await(
                cluster.Send(1, FrameType.Write,
                body => WriteRequest.Encode(body, WriteMode.Strong,
                [.. Enumerable.Range(0, 1_000).Select(i => new WriteOperation(WriteKind.Put, Key($"{{gone}}{batch:D2}{i:D3}"), TtlMs: 1))])))
                .Type.ShouldBe(FrameType.WriteReply);
        }

        cluster.Await(cluster.Put(1, "{gone}last", "value")).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(100 * Millisecond);
        var first = ScanReply.Decode(cluster.Await(Scan(cluster, timeoutMs: 1_000)).Body);
        first.Records.ShouldBeEmpty();
        first.More.ShouldBeTrue();
        var second = ScanReply.Decode(cluster.Await(Scan(cluster, timeoutMs: 1_000, first.Cursor)).Body);
        second.Records.Single().Key.ToArray().ShouldBe(Key("{gone}last"));
        second.More.ShouldBeFalse();
    }

    [Test]
    public void A_scan_gets_past_the_longest_key()
    {
        using var cluster = new SimCluster(1).Led();
        string[] keys = [new('a', Limits.KeyBytes), "b"];
        foreach (var key in keys) cluster.Await(cluster.Put(1, key, new string('v', 2_000))).Type.ShouldBe(FrameType.WriteReply);
        cluster.World.RunFor(100 * Millisecond);
        var first = ScanReply.Decode(cluster.Await(Scan(cluster, timeoutMs: 1_000)).Body);
        first.Records.Single().Key.Length.ShouldBe(Limits.KeyBytes);
        var second = cluster.Await(Scan(cluster, timeoutMs: 1_000, first.Cursor));
        second.Type.ShouldBe(FrameType.ScanReply, $"{second}");
        ScanReply.Decode(second.Body).Records.Single().Key.ToArray().ShouldBe(Key("b"));
    }

    private static byte[] Key(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    private static SimReply Scan(SimCluster cluster, long timeoutMs, ReadOnlyMemory<byte> cursor = default)
    {
        return cluster.Send(1, FrameType.Scan,
            new ScanRequest { Consistency = ReadConsistency.Nearest, LimitRecords = 10, LimitBytes = 1_000, Cursor = cursor }.Encode, timeoutMs);
    }
}
