using Google.Protobuf;
using Grpc.Core;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd;
using KvStore.Daemon.Listeners;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>Requests past the limits, against nodes whose heap has 512 MiB. Each is refused, changes nothing, and leaves the nodes running.</summary>
[TestFixture]
[NonParallelizable]
[Slow]
internal sealed class EtcdLimitTests
{
    private KvdCluster _cluster = null!;
    private EtcdClient _etcd = null!;

    [OneTimeSetUp]
    public void Start() => _cluster = new KvdCluster(
        ClusterOptions.Etcd with { Variables = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x20000000" } });

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [SetUp]
    public Task Connect() => (_etcd = _cluster.Etcd()).PutAsync("up");

    [TearDown]
    public async Task TheNodesGoOn()
    {
        _etcd.Dispose();
        using var other = _cluster.Etcd();
        (await other.GetAsync("refused")).ShouldBeNull();
        _cluster.Nodes.ShouldAllBe(node => node.IsRunning && !node.Log.Contains("OutOfMemory"));
    }

    [TestCase(1_600_000, "InvalidArgument: etcdserver: request is too large")]
    [TestCase(100_000_000, "ResourceExhausted: grpc: received message larger than max")]
    public async Task A_large_request(int bytes, string refusal) =>
        (await RefusalOf(_etcd.SendAsync(new PutRequest { Key = Bytes("refused"), Value = ByteString.CopyFrom(new byte[bytes]) }))).ShouldStartWith(refusal);

    [Test]
    public async Task Many_large_requests_at_once()
    {
        var empties = new TxnRequest { Compare = { Enumerable.Repeat(new Compare(), 1_000_000) } };
        var refusals = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => RefusalOf(_etcd.SendAsync(empties))));
        refusals.ShouldAllBe(refusal => refusal.Contains("too many"));
        using var http = new ApiClient(_cluster.EtcdUrl(0));
        (await http.SendAsync("POST /v3/kv/txn", JsonFormatter.Default.Format(new TxnRequest { Compare = { empties.Compare.Take(10_000) } }))).Expect(400);
    }

    [Test]
    public async Task Many_large_responses_at_once()
    {
        for (var i = 0; i < 20; i++) await _etcd.PutAsync($"large/{i:D2}", new string('x', 1 << 20));
        (await RefusalOf(_etcd.SendAsync(new RangeRequest(Range("large/*")) { SortOrder = SortOrder.Descend })))
            .ShouldMatch("15 MiB.*descending.*read the range in pages");
        using var http = new ApiClient(_cluster.EtcdUrl(0));
        var json = JsonFormatter.Default.Format(Range("large/0*"));
        var replies = await Task.WhenAll(Enumerable.Range(0, 60).Select(async _ => (await http.SendAsync("POST /v3/kv/range", json)).Status));
        replies.ShouldAllBe(status => status == 200 || status == 429 || status == 503);
        replies.ShouldContain(200);
    }

    [Test]
    public async Task A_burst_of_large_calls_waits_instead_of_failing([Values(0, 1)] int behindPrimary)
    {
        using var etcd = _cluster.Etcd((await _cluster.EtcdPrimaryAsync() + behindPrimary) % 3);
        var value = new string('x', 300_000);
        var revisions = await Task.WhenAll(Enumerable.Range(0, 150).Select(n => etcd.PutAsync($"burst/{n % 10}", value)));
        (revisions.Max() - revisions.Min()).ShouldBe(149);
        var reads = await Task.WhenAll(Enumerable.Range(0, 40).Select(async _ => (await etcd.SendAsync(Range("burst/*"))).Kvs.Count));
        reads.ShouldAllBe(count => count == 10);
    }

    [Test]
    public async Task Deep_nesting([Values(40, 1000)] int depth)
    {
        var txn = new TxnRequest { Success = { Op(Put("refused")) } };
        for (var i = 0; i < depth; i++) txn = new TxnRequest { Success = { Op(txn) } };
        (await RefusalOf(_etcd.SendAsync(txn))).ShouldEndWith("too many operations in txn request");
        using var http = new ApiClient(_cluster.EtcdUrl(0));
        (await http.SendAsync("POST /v3/kv/txn", string.Concat(Enumerable.Repeat("""{"success":[{"request_txn":""", depth * 10)))).Expect(400);
    }

    [Test]
    public async Task Many_operations()
    {
        var wide = new TxnRequest { Success = { Enumerable.Repeat(Op(Range("refused")), 60) } };
        foreach (var operations in new[] { Enumerable.Repeat(Op(Range("refused")), 129), Enumerable.Repeat(Op(wide), 68) })
            (await RefusalOf(_etcd.SendAsync(new TxnRequest { Success = { operations } }))).ShouldEndWith("too many operations in txn request");
    }

    [Test]
    public async Task The_largest_deletion_reaches_a_watch_in_one_response_and_one_more_key_is_refused()
    {
        await FillAsync("many/", 100_001, valueBytes: 200);
        (await RefusalOf(_etcd.SendAsync(Delete("many/*")))).ShouldContain("request is too large");
        (await _etcd.SendAsync(Delete("many/000000"))).Deleted.ShouldBe(1);
        using var watch = (await _etcd.WatchAsync(new WatchCreateRequest(Watch("many/*")) { PrevKv = true })).Stream;
        var deleted = await _etcd.SendAsync(Delete("many/*"));
        deleted.Deleted.ShouldBe(100_000);
        using var late = (await _etcd.WatchAsync(new WatchCreateRequest(Watch("many/*", deleted.Header.Revision)) { PrevKv = true })).Stream;
        foreach (var stream in new[] { watch, late }) (await stream.NextAsync()).Events.Count(change => change.PrevKv.Value.Length == 200).ShouldBe(100_000);
    }

    [Test]
    public async Task A_range_of_256_MiB_passes_through_grpc_and_the_gateway()
    {
        await FillAsync("wide/", 2_700, valueBytes: 100_000);
        using var other = _cluster.Etcd((await _cluster.EtcdPrimaryAsync() + 1) % 3);
        var all = await other.SendAsync(Range("wide/*"));
        all.Kvs.Select(record => (record.Key.ToStringUtf8(), record.Value.Length)).ShouldBe(Enumerable.Range(0, 2_700).Select(n => ($"wide/{n:D6}", 100_000)));

        using var http = new ApiClient(_cluster.EtcdUrl(0));
        var reply = await http.SendAsync("POST /v3/kv/range", JsonFormatter.Default.Format(new RangeRequest(Range("wide/*")) { Limit = 200 }));
        var page = RangeResponse.Parser.ParseJson(reply.Expect(200).Text);
        (page.More, page.Count, page.Kvs.SequenceEqual(all.Kvs.Take(200))).ShouldBe((true, 2_700, true));
    }

    [Test]
    public async Task Many_watches_on_one_stream()
    {
        using var stream = _etcd.Open<WatchResponse>("Watch/Watch");
        var request = new WatchRequest { CreateRequest = Watch(new string('k', 4000)) };
        WatchResponse response;
        do
        {
            await stream.SendAsync(request);
            response = await stream.NextAsync();
        }
        while (!response.Canceled && response.WatchId < ClientMemory.SharedBytes / 8000);
        response.CancelReason.ShouldEndWith("too many requests");
    }

    [Test]
    public async Task Many_streams_on_one_connection()
    {
        var streams = new List<IDisposable>();
        try
        {
            (await RefusalOf(OpenAsync())).ShouldEndWith("too many requests");
        }
        finally
        {
            streams.ForEach(stream => stream.Dispose());
        }

        async Task OpenAsync()
        {
            while (streams.Count < ClientMemory.SharedBytes / EtcdConnection.StreamBytes)
            {
                var (stream, created) = await _etcd.WatchAsync(Watch("refused"));
                streams.Add(stream);
                if (created.Canceled) throw new RpcException(new Status(StatusCode.ResourceExhausted, created.CancelReason));
            }
        }
    }

    private async Task FillAsync(string prefix, int count, int valueBytes)
    {
        var value = new string('x', valueBytes);
        foreach (var some in Enumerable.Range(0, count).Chunk(Math.Min(128, (1 << 20) / valueBytes)))
            await _etcd.SendAsync(new TxnRequest { Success = { some.Select(n => Op(Put($"{prefix}{n:D6}", value))) } });
    }
}
