using System.Text;
using KvStore.Core.Primitives;
using KvStore.Protocol.Client;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Client.Watching;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation.Coordination;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Under random faults, batches write and delete keys at both ends of a prefix. No page of the HTTP API shows half of
/// one, and no copy that a client builds from the changes does. Nor does a listing that claims one moment.
/// </summary>
internal sealed class WholeBatchSeedsTests
{
    private const int DurationMs = 20_000;
    private const long NsPerMs = 1_000_000;
    private const string Ends = "abyz";

    private static readonly string[] s_tags = ["{0}", "{1}", "{2}"];

    [Test]
    [Slow]
    public void No_page_and_no_copy_shows_half_a_batch() => _ = SeededRuns.Check(
        nameof(WholeBatchSeedsTests), defaultSeeds: 8, Run, "pages", "copies", "incomplete copies", "second listings",
        "listings of a prefix", "listings of several ranges");

    private static void Run(ulong seed, Action<string, long> count)
    {
        var (scenario, random) = (Scenario.Draw(seed, DurationMs), new Prng(seed));
        var options = scenario.Options with { PollReplyBytes = random.Next(500, 5_000) };
        using var cluster = new SimCluster(seed, options with { FeedBytes = random.Chance(1, 2) ? 1 << 20 : 20_000 });
        var nemesis = new Nemesis(cluster, scenario.Hosts);
        cluster.Network.Sent = (from, type, body) => nemesis.OnSent(from, type, body);
        cluster.Bootstrap(scenario.Nodes, partitions: 16);
        nemesis.Plan(scenario.Faults);
        var link = new SimLink(cluster, random) { LostPercent = 2, LateMs = 30 };
        var reader = new Reader(link, count);
        ScanRequest[] ends = [.. Ends.Select(end => MomentListing.RangeOf(Bytes($"p/{end}{s_tags[0]}")))];
        SimListings.Repeat(link, [new() { Prefix = Bytes("p/") }], records => Judge(records, "listings of a prefix"));
        SimListings.Repeat(link, ends, records => Judge(records, "listings of several ranges"));
        for (var batch = 0; batch < DurationMs / 20; batch++)
        {
            Write(link, batch);
            if (batch % 5 == 0) List(link, count);
            cluster.World.RunFor(20 * NsPerMs);
        }

        nemesis.Stops.Concat(nemesis.Refusals).ShouldBeEmpty();
        nemesis.HealAll();
        link.LostPercent = 0;
        cluster.World.RunFor(15_000 * NsPerMs);
        cluster.World.RunUntil(reader.EqualsStore, 60_000 * NsPerMs).ShouldBeTrue("the copy catches up");

        void Judge(IEnumerable<ScanRecord> records, string kind)
        {
            count(kind, 1);
            RequireWhole(records);
        }
    }

    /// <summary>Each key names all keys that its batch leaves. The first tag also fills a node's share.</summary>
    private static void Write(SimLink link, int number)
    {
        var tag = s_tags[link.Random.Next(s_tags.Length)];
        var left = string.Concat(Ends.Where(_ => link.Random.Chance(3, 4)));
        WriteOperation[] batch = number % 200 == 0
            ? [.. Enumerable.Range(0, 150).Select(i => new WriteOperation(WriteKind.Put, Bytes($"p/m/{{0}}{i}")))]
            : [.. Ends.Select(end => left.Contains(end)
                ? new WriteOperation(WriteKind.Put, Bytes($"p/{end}{tag}"), Bytes($"{number} {left}"))
                : new WriteOperation(WriteKind.Delete, Bytes($"p/{end}{tag}")))];
        var mode = link.Random.Chance(3, 4) ? WriteMode.Strong : WriteMode.Fast;
        link.Send(
            link.AnyNode(), FrameType.Write, body => WriteRequest.Encode(body, mode, batch), 2_000, (_, _) => { });
    }

    private static void List(SimLink link, Action<string, long> count)
    {
        var scan = new ScanRequest
        {
            Consistency = (ReadConsistency)link.Random.Next(1, 4),
            Prefix = Bytes("p/"),
            LimitRecords = 200,
            Listing = new(Bytes(link.Random.Chance(1, 2) ? "/" : "")),
        };
        link.Send(link.AnyNode(), FrameType.Scan, scan.Encode, 5_000, (body, _) =>
        {
            if (body is null || ScanReply.Decode(body) is not { More: false } page) return;
            count("pages", 1);
            RequireWhole(page.Records);
        });
    }

    private static void RequireWhole(IEnumerable<ScanRecord> records)
    {
        var ends = records.Select(record => (Key: Text(record.Key), Value: Text(record.Value)))
            .Where(record => record.Key[2] != 'm').OrderBy(record => record.Key, StringComparer.Ordinal);
        foreach (var batch in ends.GroupBy(record => record.Key[3..]))
            string.Concat(batch.Select(record => record.Key[2]))
                .ShouldBe(batch.Select(record => record.Value).Distinct().ShouldHaveSingleItem().Split(' ')[1]);
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    /// <summary>Runs rounds as the route does, and keeps the copy as the Python and Node clients do.</summary>
    private sealed class Reader
    {
        private readonly Dictionary<ushort, Dictionary<string, ScanRecord>> _copy = [];
        private readonly SimLink _link;
        private readonly Action<string, long> _count;
        private FeedPosition[]? _positions;
        private (long AskedMs, ScanPage? Page) _store;

        public Reader(SimLink link, Action<string, long> count)
        {
            (_link, _count) = (link, count);
            Begin();
        }

        private IEnumerable<ScanRecord> Records => _copy.Values.SelectMany(partition => partition.Values);

        public bool EqualsStore()
        {
            if (_link.NowMs - _store.AskedMs < 1_000) return false;
            var scan = new ScanRequest { Consistency = ReadConsistency.Quorum, Prefix = Bytes("p/"), Listing = new() };
            _store.AskedMs = _link.NowMs;
            _link.Send(_link.AnyNode(), FrameType.Scan, scan.Encode, 900,
                (body, _) => _store.Page = body is null ? null : ScanReply.Decode(body));
            return _store.Page is { } page && page.Records.Select(Of).ToHashSet().SetEquals(Records.Select(Of));

            static (string, WireRevision) Of(ScanRecord record) => (Text(record.Key), record.Revision);
        }

        private void Begin() => Pass(new ChangesRound(Bytes("p/"), 16, _positions), _link.AnyNode());

        private void Pass(ChangesRound round, int node)
        {
            List<ChangesRequest> polls;
            try
            {
                polls = round.TakePolls();
            }
            catch (KvException)
            {
                _link.After(100, Begin);
                return;
            }

            if (polls is [])
            {
                // The route goes on while it has time.
                if (_link.Random.Chance(1, 2) && round.TryContinue()) Pass(round, node);
                else Apply(round);
                return;
            }

            var (left, hasFailed) = (polls.Count, false);
            foreach (var poll in polls)
            {
                _link.Send(node, FrameType.Changes, poll.Encode, 2_000, (body, _) =>
                {
                    if (body is null) hasFailed = true;
                    else round.OnReply(poll, ChangesReply.Decode(body));
                    if (--left > 0) return;
                    if (hasFailed) _link.After(100, Begin);
                    else Pass(round, node);
                });
            }
        }

        private void Apply(ChangesRound round)
        {
            foreach (var news in round.News)
            {
                var partition = news.Position.Partition;
                if (news.BeginsListing && _copy.ContainsKey(partition)) _count("second listings", 1);
                if (news.BeginsListing) _copy[partition] = [];
                foreach (var (kind, record) in news.Changes)
                {
                    if (kind == ChangeKind.Put) _copy[partition][Text(record.Key)] = record;
                    else _copy[partition].Remove(Text(record.Key));
                }
            }

            _positions = round.Positions;
            _count(round.IsComplete ? "copies" : "incomplete copies", 1);
            if (round.IsComplete) RequireWhole(Records);
            _link.After(round.HasMore ? 20 : 300, Begin);
        }
    }
}
