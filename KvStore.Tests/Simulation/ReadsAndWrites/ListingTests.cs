using System.Text;
using KvStore.Core.Primitives;
using KvStore.Daemon.Api.Routes;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.ReadsAndWrites;

/// <summary>The pages of the HTTP API, each of which is one scan.</summary>
[Parallelizable(ParallelScope.All)]
internal sealed class ListingTests
{
    [Test]
    public void Its_pages_equal_a_folding_of_all_live_keys([Range(1, 3)] int seed)
    {
        var random = new Prng((ulong)seed);
        using var cluster = new SimCluster((ulong)seed, 3, 16, SimCluster.SmallOptions);
        var keys = Enumerable.Range(0, 2_000).Select(_ => Word(1, 8)).Distinct().Order(StringComparer.Ordinal).ToList();
        Write(cluster.Led(), keys.Select(key => Put(key, random.Chance(1, 500) ? 70_000 : 100)));
        var live = keys.Where(_ => random.Chance(2, 3)).ToList();
        Write(cluster, keys.Except(live).Select(key => new WriteOperation(WriteKind.Delete, Bytes(key))));
        for (var round = 0; round < 40; round++)
        {
            var (prefix, delimiter, part) = (Word(0, 1), Word(0, 2), random.Chance(1, 2) ? "" : "0/0");
            var scan = new ScanRequest
            {
                Prefix = Bytes(prefix),
                LimitRecords = random.Chance(1, 2) ? 10_000 : (uint)random.Next(20, 400),
                LimitBytes = random.Chance(1, 2) ? 5 << 20 : 3_000u,
                Listing = new(Bytes(delimiter), Bytes(part)),
            };
            var expected = live.Where(key => key.StartsWith(prefix, StringComparison.Ordinal)
                && key[prefix.Length..].Contains(part, StringComparison.Ordinal)).Select(Folded).Distinct();
            PagesOf(cluster, scan).SelectMany(page => page).ShouldBe(expected);

            string Folded(string key) => delimiter is not ""
                && key.IndexOf(delimiter, prefix.Length, StringComparison.Ordinal) is >= 0 and var at
                    ? key[..(at + delimiter.Length)]
                    : key;
        }

        string Word(int least, int most) =>
            string.Concat(Enumerable.Range(0, random.Next(least, most + 1)).Select(_ => "\0/0\xff"[random.Next(4)]));
    }

    /// <summary>A plain scan ends after 10,000 records, or at one node's share of the limits.</summary>
    [TestCase("", 900, 10, false, 902)]
    [TestCase("", 400, 10_000, false, 402)]
    [TestCase("", 12_000, 0, true, 2)]
    [TestCase("", 450_000, 0, true, 2)]
    [TestCase("/", 30_000, 0, false, 3)]
    public void One_page_passes_the_keys_of_one_partition(string delimiter, int keys, int size, bool areDead, int lines)
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { MemTableBytes = 128 << 20 }).Led();
        Write(cluster, Enumerable.Range(0, keys)
            .Select(i => Put($"m/{{t}}{i}", size) with { TtlMs = areDead ? 1u : 0 }));
        Write(cluster, [Put("a{t}", 1), Put("z{t}", 1)]);
        cluster.World.RunFor(100_000_000);
        var scan = new ScanRequest { LimitBytes = 5 << 20, Listing = new(Bytes(delimiter)) };
        PagesOf(cluster, scan).ShouldHaveSingleItem().Count.ShouldBe(lines);
    }

    [Test]
    public void Large_folders_fill_a_page()
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions with { MemTableBytes = 64 << 20 }).Led();
        Write(cluster, Enumerable.Range(0, 10_100 * 12).Select(i => Put($"{{t}}{i / 12:D5}/{i}", 0)));
        var scan = new ScanRequest { LimitRecords = 10_000, LimitBytes = 5 << 20, Listing = new(Bytes("/")) };
        PagesOf(cluster, scan).Select(page => page.Count).ShouldBe([10_000, 100]);
    }

    private static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    private static WriteOperation Put(string key, int size) => new(WriteKind.Put, Bytes(key), new byte[size]);

    private static void Write(SimCluster cluster, IEnumerable<WriteOperation> writes)
    {
        foreach (var batch in writes.GroupBy(write => cluster.Topology.PartitionOf(write.Key.Span))
                     .SelectMany(partition => partition.Chunk(partition.First().Value.Length > 1_000 ? 20 : 1_000)))
        {
            var reply = cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, batch));
            cluster.Await(reply).Type.ShouldBe(FrameType.WriteReply, $"{reply}");
        }
    }

    private static IEnumerable<List<string>> PagesOf(SimCluster cluster, ScanRequest first)
    {
        for (byte[]? next = []; next is not null;)
        {
            var scan = first with { Start = next };
            var reply = cluster.Await(cluster.Send(2, FrameType.Scan, scan.Encode));
            reply.Type.ShouldBe(FrameType.ScanReply, $"{reply}");
            var listing = new KeyListing(scan, ScanReply.Decode(reply.Body));
            listing.Lines.Count.ShouldBeLessThanOrEqualTo((int)scan.LimitRecords);
            yield return [.. listing.Lines.Select(line => Encoding.Latin1.GetString(
                listing.CommonPrefixOf(line) is { IsEmpty: false } common ? common : line.Key.Span))];
            next = listing.Next;
        }
    }
}
