using System.Globalization;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>
/// A node returns with an old copy of its disk, while primaries move and records expire. No scan shows less than what
/// was acknowledged before it. The usual seeds have all other faults.
/// </summary>
internal sealed class NodeRoundSeedsTests
{
    private const long Millisecond = 1_000_000;
    private const int Keys = 12;
    private const int TtlMs = 150;

    [Test]
    [Slow]
    public void No_scan_is_stale_beside_a_restored_disk() => _ = SeededRuns.Check(
        nameof(NodeRoundSeedsTests), defaultSeeds: 20, Run, "scans of one node", "expired records", "refused disks");

    private static void Run(ulong seed, Action<string, long> count)
    {
        var random = new Prng(seed);
        using var cluster = new SimCluster(seed);
        cluster.Failed = (node, _) => cluster.Kill(node);
        cluster.Led(random.Next(500, 2_000) * Millisecond);
        var (restored, copyAt, restoreAt) = (1 + random.Next(3), random.Next(20), random.Next(20, 50));
        var (writes, scans) = (new List<Write>(), new List<Scan>());
        var copy = cluster.DiskOf(restored);
        for (var step = 0; step < 120; step++)
        {
            if (step == copyAt) copy = cluster.DiskOf(restored).Clone();
            if (step == restoreAt)
            {
                cluster.Kill(restored);
                cluster.PutDisk(restored, copy);
                cluster.Restart(restored);
            }

            if (random.Chance(1, 20)) cluster[AnyNode()].HandOver();
            var (key, ttlMs) = ($"k/{random.Next(Keys)}", random.Chance(1, 4) ? TtlMs : 0UL);
            var put = new WriteOperation(WriteKind.Put, Utf8(key), Utf8($"{step}"), ttlMs);
            var reply = cluster.Send(
                AnyNode(), FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, [put]));
            writes.Add(new Write(key, ttlMs != 0, reply));
            cluster.World.RunUntil(() => reply.IsDone, 20 * Millisecond);

            var node = AnyNode();
            var consistency = random.Chance(1, 2) ? ReadConsistency.Default : ReadConsistency.Quorum;
            var request = new ScanRequest { Consistency = consistency, Prefix = Utf8("k/") };
            Write[] acknowledged = [.. writes.Where(write => write.Reply.Type == FrameType.WriteReply)];
            var late = acknowledged.Where(write => cluster.World.NowNs > write.EndNs).ToHashSet();
            foreach (var write in acknowledged)
                write.EndNs = Math.Min(write.EndNs, cluster.World.NowNs + (2 * TtlMs * Millisecond));
            scans.Add(new Scan(cluster.Send(node, FrameType.Scan, request.Encode), acknowledged, late));
            cluster.World.RunFor(random.Next(1, 30) * Millisecond);
        }

        cluster.World.RunFor(5_000 * Millisecond);
        count("refused disks", cluster.IsUp(restored) ? 0 : 1);
        foreach (var scan in scans.Where(scan => scan.Reply.Type == FrameType.ScanReply)) Judge(scan, writes, count);

        int AnyNode() => cluster.Running.ElementAt(random.Next(cluster.Running.Count())).Self.Value;
    }

    private static void Judge(Scan scan, List<Write> writes, Action<string, long> count)
    {
        var page = ScanReply.Decode(scan.Reply.Body);
        count("scans of one node", page.Served.Count == 1 ? 1 : 0);
        foreach (var write in scan.Acknowledged)
        {
            var shown = page.Records.Where(record => record.KeyText == write.Key).ToList();
            if (shown is not [var record])
            {
                writes.ShouldContain(other => other.Key == write.Key && other.Expires && !other.IsBefore(write));
                count("expired records", 1);
                continue;
            }

            record.Revision.Index.ShouldBeGreaterThanOrEqualTo(write.Index, write.Key);
            var origin = writes[int.Parse(record.Value.Span, CultureInfo.InvariantCulture)];
            (origin.Expires && scan.Late.Contains(origin)).ShouldBeFalse($"{write.Key} has expired");
        }
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    /// <param name="Late">The writes whose time to live had certainly passed when the scan began.</param>
    private sealed record Scan(SimReply Reply, Write[] Acknowledged, HashSet<Write> Late);

    private sealed class Write(string key, bool expires, SimReply reply)
    {
        public string Key => key;

        public bool Expires => expires;

        public SimReply Reply => reply;

        public long EndNs { get; set; } = long.MaxValue;

        public ulong Index => reply.Written.Revision.Index;

        public bool IsBefore(Write other) => reply.Type == FrameType.WriteReply && Index < other.Index;
    }
}
