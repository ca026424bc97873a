using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Deletions, ranges and leases beyond the size of one batch or one frame.</summary>
[TestFixture]
internal sealed class LargeCallTests
{
    private static readonly string s_value = new('v', 10_000);

    [Test]
    public void A_large_deletion_has_one_revision_and_all_previous_values_also_after_a_power_cut()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        var before = etcd.Write(Enumerable.Range(0, 1_400).Select(n => Op(Put($"d/{n:D4}", s_value))).Append(Op(Put("d0"))));
        etcd.Write("-d/*").ShouldBe(before + 1);
        for (var node = 1; node <= 3; node++) etcd.Cluster.Crash(node);
        for (var node = 1; node <= 3; node++) etcd.Cluster.Restart(node);
        etcd.Cluster.Led();

        var parts = new List<HistoryReply>();
        while (parts.Count == 0 || parts[^1].Next == before + 1) parts.Add(etcd.History("d*", before + 1, (ushort)parts.Count));
        parts.Count.ShouldBe(14);
        parts.SelectMany(part => part.Changes).Count(change => change.Previous!.Value!.Length == s_value.Length).ShouldBe(1_400);
        etcd.Read(Range("d*")).Count.ShouldBe(1);
        etcd.Read(new RangeRequest(Range("d*", before)) { CountOnly = true }).Count.ShouldBe(1_401);

        // A client of release 0.2.0 takes only whole revisions.
        etcd.History("d/000*", before + 1).Changes.Count.ShouldBe(10);
        etcd.History("d*", before + 1).Oldest.ShouldBe(before + 2);
    }

    [Test]
    public void A_large_deletion_delays_no_other_partition_that_needs_the_disk()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions with { BlockCacheBytes = 0 });
        var cluster = etcd.Cluster;
        var keys = Enumerable.Range(0, 50).Select(n => $"k{n}").Where(key => cluster.PartitionOf(key) != cluster.PartitionOf("{etcd}"));
        var revisions = keys.ToDictionary(key => key, key => cluster.Await(cluster.Put(1, key, "old")).Written.Revision);
        etcd.Write(Enumerable.Range(0, 1_100).Select(n => $"d/{n}"));
        foreach (var node in cluster.Running) node.Storage.RequestFlush();
        etcd.RunFor(1);

        var isDeleting = true;
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => isDeleting && lane == "large-entries-0";
        var deletion = cluster.Send(1, FrameType.EtcdWrite, new EtcdCall { DeleteRange = Delete("d/*") }.ToByteArray());
        foreach (var (key, revision) in revisions)
            cluster.Await(cluster.Put(1, key, "new", condition: WriteCondition.IfRevision(revision))).Type.ShouldBe(FrameType.WriteReply);
        deletion.IsDone.ShouldBeFalse();
        isDeleting = false;
        DeleteRangeResponse.Parser.ParseFrom(CallReply.Decode(cluster.BodyOf(deletion)).Span).Deleted.ShouldBe(1_100);
    }

    [Test]
    public void A_lease_outlives_a_deletion_that_holds_its_renewal_up()
    {
        using var etcd = new EtcdCluster();
        var cluster = etcd.Cluster;
        etcd.Write(Enumerable.Range(0, 1_100).Select(n => $"d/{n}"));
        etcd.RunFor(5);
        etcd.Grant(7, ttl: 2);

        var isDeleting = true;
        for (var node = 1; node <= 3; node++) cluster.SchedulerOf(node).IsHeld = lane => isDeleting && lane == "large-entries-0";
        cluster.Send(1, FrameType.EtcdWrite, new EtcdCall { DeleteRange = Delete("d/*") }.ToByteArray());
        etcd.RunFor(1);
        var renewal = cluster.Send(1, FrameType.EtcdWrite, new EtcdCall { LeaseKeepAlive = new() { ID = 7 } }.ToByteArray());
        etcd.RunFor(3);
        isDeleting = false;
        LeaseResponse.Parser.ParseFrom(CallReply.Decode(cluster.BodyOf(renewal)).Span).TTL.ShouldBe(2);
        etcd.RunFor(5);
        etcd.Call(new EtcdCall { LeaseTimeToLive = new() { ID = 7 } }, LeaseTimeToLiveResponse.Parser).TTL.ShouldBe(-1);
    }

    [Test]
    public void The_operations_around_a_large_deletion_see_its_effect()
    {
        using var etcd = new EtcdCluster();
        etcd.Write(Enumerable.Range(10, 30).Select(n => $"k{n}"));
        var open = new DeleteRangeRequest { Key = Bytes("k2"), RangeEnd = Bytes("\0") };
        var txn = new TxnRequest { Success = { Op(Delete("k25")), Op(open), Op(Put("k30", "again")), Op(Range("k*")) } };
        var response = etcd.Call(new EtcdCall { Txn = txn }, TxnResponse.Parser);
        (response.Responses[1].ResponseDeleteRange.Deleted, response.Responses[3].ResponseRange.Count).ShouldBe((19, 11));
        etcd.Read(Range("k*")).Kvs.ShouldBe(response.Responses[3].ResponseRange.Kvs);
        etcd.History("k*", response.Header.Revision).Changes.Count.ShouldBe(21);
    }

    [Test]
    [Slow]
    public void A_lease_takes_ten_thousand_keys_and_ends_them_in_one_revision()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        etcd.Grant(7, ttl: 30);
        etcd.Write(Enumerable.Range(0, 10_000).Select(n => Op(Put($"/registry/events/default/{n}", lease: 7))));
        var before = etcd.Write("/registry/events/default/5", "/registry/events/default/5000", "-/registry/events/default/6000");
        KeysOf(etcd, 7).Count.ShouldBe(9_997);
        etcd.RunFor(35);
        var left = etcd.Read(Range("/registry/*"));
        (left.Count, left.Header.Revision).ShouldBe((2, before + 1));
        etcd.Grant(7);
        KeysOf(etcd, 7).ShouldBeEmpty();
    }

    [Test]
    public void The_parts_of_a_range_add_up_to_its_response_whatever_is_written_between_them([Values(0, 1_000)] int limit)
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        etcd.Grant(-7);
        etcd.Write(Enumerable.Range(0, 1_200).Select(n => Op(Put($"r/{n:D4}", n % 10 == 0 ? "" : s_value, lease: n % 100 == 0 ? -7 : 0))));
        var request = new RangeRequest(Range("r/*")) { Limit = limit, MinModRevision = 3 };
        var whole = etcd.Read(request);

        var joined = new List<byte>(CallReply.Decode(etcd.Send(new EtcdCall { Range = request, Part = RangePart.First }), out var rest).ToArray());
        (joined.Count + rest!.Bytes).ShouldBe(whole.CalculateSize());
        for (var n = 1_100; rest is not null; n++)
        {
            etcd.Write($"-r/{n}", $"r/{n}x", "r/0999");
            joined.AddRange(CallReply.Decode(etcd.Send(new EtcdCall { Range = rest.Next, Part = RangePart.Later }), out rest).Span);
        }

        RangeResponse.Parser.ParseFrom([.. joined]).ShouldBe(whole);
    }

    [Test]
    public void Remembered_counts_equal_counted_ones()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        var (random, first) = (new Random(1), etcd.Write(Enumerable.Range(1_000, 1_500).Select(n => $"c/{2 * n}")));
        for (var step = 0; step < 150; step++)
        {
            var newest = etcd.Write($"{(random.Next(2) == 0 ? "-" : "")}c/{random.Next(2_000, 5_000)}");
            var all = new RangeRequest(Range("c/*", random.Next(3) == 0 ? random.NextInt64(first, newest + 1) : 0))
            {
                Key = Bytes($"c/{2_000 + (step % 30 * 80) + random.Next(200)}"),
                KeysOnly = true,
            };
            var page = etcd.Read(new RangeRequest(all) { Limit = 5, CountOnly = step % 4 == 0 });
            var counted = etcd.Read(all);
            page.Count.ShouldBe(counted.Count);
            if (step % 4 != 0) (page.More, page.Kvs[4]).ShouldBe((true, counted.Kvs[4]));
        }
    }

    private static IList<ByteString> KeysOf(EtcdCluster etcd, long lease) =>
        etcd.Call(new EtcdCall { LeaseTimeToLive = new() { ID = lease, Keys = true } }, LeaseTimeToLiveResponse.Parser).Keys;
}
