using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>A client with many requests delays only itself: other clients and the cluster's own work do not wait for it.</summary>
internal sealed class FairnessTests
{
    private const long Millisecond = 1_000_000;
    private const long ReadNs = 50 * Millisecond;

    private static readonly ClientAddress s_greedy = new(1, 1);

    /// <summary>A scan that meets this value needs a worker.</summary>
    private static readonly string s_large = new('v', 70_000);

    [Test]
    public void Reads_of_a_client_do_not_wait_for_those_of_another([Values("scans", "client-reads")] string lanes, [Values] bool isSameHost)
    {
        using var cluster = Started();
        cluster.Await(cluster.Put(1, "key", s_large)).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++)
            foreach (var i in Enumerable.Range(0, 8)) cluster.SchedulerOf(node).LaneDelays[$"{lanes}-{i}"] = ReadNs;

        var greedy = Enumerable.Range(0, 300).Select(i => Read(cluster, 1 + (i % 3), lanes, s_greedy)).ToList();
        cluster.World.RunFor(10 * Millisecond);
        for (var node = 1; node <= 3; node++)
        {
            var startedNs = cluster.World.NowNs;
            var modest = cluster.Await(Read(cluster, node, lanes, isSameHost ? s_greedy with { Port = 2 } : new ClientAddress(2, 1)), 60_000);
            modest.Error.ShouldBeNull();
            (cluster.World.NowNs - startedNs).ShouldBeLessThan(5 * ReadNs);
        }

        greedy.Count(read => read.IsDone).ShouldBeLessThan(100, $"else nothing waited, and this test shows nothing: {greedy[0]}");
    }

    [Test]
    public void The_topology_changes_while_all_client_reads_are_blocked()
    {
        using var cluster = Started();
        cluster.Await(cluster.Put(1, "key", s_large)).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++)
            cluster.SchedulerOf(node).IsHeld = lane =>
                lane.StartsWith("scans", StringComparison.Ordinal) || lane.StartsWith("client-reads", StringComparison.Ordinal);
        var scans = Enumerable.Range(1, 3).Select(node => Read(cluster, node, "scans", s_greedy)).ToList();
        cluster.World.RunFor(10 * Millisecond);
        cluster.Await(cluster.SendChange(1, new ChangeRequest.Pause())).Type.ShouldBe(FrameType.ChangeTopologyReply);
        scans.ShouldAllBe(scan => !scan.IsDone);
    }

    /// <summary>The thread that takes them has others to serve: another node's log, for example.</summary>
    [Test]
    public void Questions_about_a_key_wait_for_the_disk_on_a_thread_for_reads()
    {
        using var cluster = Started();
        cluster.Await(cluster.Put(1, "key", "value")).Type.ShouldBe(FrameType.WriteReply);
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => lane.StartsWith("client-reads", StringComparison.Ordinal);
        var explain = cluster.Send(1, FrameType.Explain, new ExplainRequest("key"u8.ToArray()).Encode, timeoutMs: 60_000);
        cluster.World.RunFor(500 * Millisecond);
        explain.IsDone.ShouldBeFalse();
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = _ => false;
        ExplainReply.Decode(cluster.Await(explain).Body).Replicas.ShouldAllBe(replica => replica.Found);
    }

    /// <summary>It may have asked for an hour.</summary>
    [Test]
    public void A_scan_ends_when_its_client_has_left()
    {
        using var cluster = Started();
        cluster.Crash(2);
        cluster.Crash(3);
        var scan = Read(cluster, 1, "scans", s_greedy, timeoutMs: 3_600_000);
        cluster.World.RunFor(200 * Millisecond);
        scan.IsDone.ShouldBeFalse("it waits for primaries");
        scan.IsOpen = false;
        cluster.World.RunFor(2_000 * Millisecond);
        scan.IsDone.ShouldBeTrue();
    }

    /// <summary>The deadline may be an hour away, and the client may have many such gets in flight.</summary>
    [Test]
    public void A_get_of_several_keys_takes_memory_for_what_it_has_read_while_it_waits_for_the_rest()
    {
        const int valueBytes = 100_000;
        using var cluster = Started();
        cluster.Await(cluster.Put(1, "key", new string('v', valueBytes))).Type.ShouldBe(FrameType.WriteReply);
        var get = cluster.Send(1, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Local,
            [new GetKey("key"u8.ToArray()), new GetKey("other"u8.ToArray(), new WireRevision(999, 999_999_999, 0, 1))]), 10_000, s_greedy);
        cluster.World.RunFor(5_000 * Millisecond);
        get.IsDone.ShouldBeFalse();
        get.KeptBytes.ShouldBeInRange(valueBytes, 2 * valueBytes);
        cluster.Await(get).Type.ShouldBe(FrameType.GetReply);
        get.KeptBytes.ShouldBe(0);
    }

    /// <summary>Many clients may scan at the same time, each with large pages.</summary>
    [Test]
    public void A_scan_takes_memory_for_the_parts_that_it_has_while_it_waits_for_the_rest([Values] bool isFull)
    {
        const int valueBytes = 20_000;
        using var cluster = Started();
        for (var i = 0; i < 30; i++) cluster.Await(cluster.Put(1, $"key{i}", new string('v', valueBytes))).Type.ShouldBe(FrameType.WriteReply);
        cluster[1].Coordinator.RoundsResumeNs = long.MaxValue;
        cluster.SchedulerOf(3).IsHeld = lane => lane.StartsWith("scans", StringComparison.Ordinal);
        var scan = Read(cluster, 1, "scans", s_greedy);
        scan.IsFull = isFull;
        cluster.World.RunFor(1_000 * Millisecond);
        scan.IsDone.ShouldBeFalse();
        if (!isFull) scan.KeptBytes.ShouldBeInRange(10 * valueBytes, 30 * valueBytes);
        cluster.SchedulerOf(3).IsHeld = _ => false;
        (cluster.Await(scan).Error?.Code).ShouldBe(isFull ? KvError.Overloaded : null);
        if (isFull) OpenLoad.MustBeRefused(cluster, [scan], OverloadCause.Memory);
        scan.KeptBytes.ShouldBe(0);
    }

    /// <summary>The deadline may be an hour away. A client that asks, disconnects and reconnects must not fill the memory.</summary>
    [Test]
    public void A_get_that_waits_for_a_revision_ends_when_its_client_has_left([Range(1, 3)] int node)
    {
        using var cluster = Started();
        var get = cluster.Send(node, FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Local, "key"u8, new WireRevision(999, 999_999_999, 0, 1)),
            3_600_000, s_greedy);
        cluster.World.RunFor(2_000 * Millisecond);
        get.IsDone.ShouldBeFalse();
        get.KeptBytes.ShouldBeGreaterThan(0);
        get.IsOpen = false;
        cluster.World.RunFor(1_000 * Millisecond);
        get.IsDone.ShouldBeTrue();
        get.KeptBytes.ShouldBe(0);
    }

    private static SimCluster Started() => new SimCluster(1).Led();

    /// <summary>A scan, or a get of several keys, for which the primary needs another thread.</summary>
    private static SimReply Read(SimCluster cluster, int node, string lanes, ClientAddress client, long timeoutMs = 60_000)
    {
        using var body = new FrameBuffer();
        if (lanes == "scans") new ScanRequest { Consistency = ReadConsistency.Quorum }.Encode(body);
        else GetRequest.Encode(body, ReadConsistency.Local, [new GetKey("{a}key"u8.ToArray()), new GetKey("{a}other"u8.ToArray())]);
        return cluster.Send(node, lanes == "scans" ? FrameType.Scan : FrameType.Get, body.Written.ToArray(), timeoutMs, client);
    }
}
