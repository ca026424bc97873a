using System.Diagnostics;
using Grpc.Core;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

[TestFixture]
[Slow]
internal sealed class EtcdFaultTests
{
    private KvdCluster _cluster = null!;

    [SetUp]
    public void Start() => _cluster = new KvdCluster(ClusterOptions.Etcd with { HasFailover = true });

    [TearDown]
    public void Stop() => _cluster.Dispose();

    [Test]
    public async Task A_watch_and_a_lease_outlive_the_primary()
    {
        var primary = await _cluster.EtcdPrimaryAsync();
        using var etcd = _cluster.Etcd((primary + 1) % 3);
        using var stream = (await etcd.WatchAsync(Watch("k"))).Stream;
        var lease = await etcd.GrantAsync();
        var first = await etcd.PutAsync("k", "1", lease);
        _cluster.Nodes[primary].Kill();
        await Eventually.HoldsAsync(() => SucceedsAsync(etcd.RenewAsync(lease)));
        await etcd.RevokeAsync(lease);
        var events = await stream.EventsAsync(2);
        events.Texts().ShouldBe(["k=1", "-k"]);
        events[1].Kv.ModRevision.ShouldBe(first + 1);
    }

    [Test]
    public async Task A_node_without_a_majority_ends_its_streams_and_serves_only_serializable_reads()
    {
        var primary = await _cluster.EtcdPrimaryAsync();
        using var etcd = _cluster.Etcd(primary);
        using var http = new ApiClient(_cluster.EtcdUrl(primary));
        await etcd.PutAsync("k", "1");
        using var stream = (await etcd.WatchAsync(Watch("k"))).Stream;
        etcd.Headers.Add("hasleader", "true");
        using var requiring = (await etcd.WatchAsync(Watch("k"))).Stream;
        using var renewals = etcd.Open<LeaseResponse>("Lease/LeaseKeepAlive");
        await renewals.SendAsync(new LeaseId { ID = await etcd.GrantAsync() });
        await renewals.NextAsync();
        foreach (var other in _cluster.Nodes.Where((_, node) => node != primary)) other.Kill();
        (await RefusalOf(stream.NextAsync())).ShouldStartWith($"{StatusCode.Unavailable}");
        (await RefusalOf(requiring.NextAsync())).ShouldBe("Unavailable: etcdserver: no leader");
        (await RefusalOf(renewals.NextAsync())).ShouldBe("Unavailable: etcdserver: no leader");
        foreach (var refusal in await Task.WhenAll(RefusalOf(etcd.GetAsync("k")), RefusalOf(etcd.PutAsync("k", "2"))))
            refusal.ShouldBe("Unavailable: etcdserver: no leader");
        (await etcd.SendAsync(new RangeRequest(Range("k")) { Serializable = true })).Kvs.Single().Value.ShouldBe(Bytes("1"));
        (await etcd.CallAsync<StatusResponse>("Maintenance/Status", new EmptyRequest())).DbSize.ShouldBe(1);
        (await http.SendAsync("GET /health")).Expect(503);
        (await http.SendAsync("GET /health?exclude=NOSPACE&serializable=true")).Expect(200);
        (await http.SendAsync("GET /readyz")).Expect(503).Text.ShouldContain("[-]linearizable_read failed: etcdserver: no leader");
        foreach (var path in (string[])["/livez", "/readyz?exclude=linearizable_read"]) (await http.SendAsync($"GET {path}")).Expect(200);
        (await etcd.CallAsync<HealthCheckResponse>("Health/Check", new HealthCheckRequest())).Status.ShouldBe(HealthCheckResponse.Types.Status.NotServing);
    }

    [Test]
    public async Task A_starting_node_ends_no_stream_with_the_text_at_which_clients_give_up()
    {
        foreach (var node in _cluster.Nodes) node.Kill();
        _cluster.Nodes[0].Launch();
        await Eventually.HoldsAsync(async () =>
        {
            using var early = _cluster.Etcd();
            return await SucceedsAsync(early.CallAsync<AuthStatusResponse>("Auth/AuthStatus", new EmptyRequest()));
        });
        using var etcd = _cluster.Etcd();
        etcd.Headers.Add("hasleader", "true");
        using var idle = etcd.Open<LeaseResponse>("Lease/LeaseKeepAlive");
        using var renewals = etcd.Open<LeaseResponse>("Lease/LeaseKeepAlive");
        await renewals.SendAsync(new LeaseId { ID = 1 });
        var ending = Task.WhenAll(RefusalOf(etcd.WatchAsync(Watch("k"))), RefusalOf(renewals.NextAsync()));
        var held = Stopwatch.StartNew();
        (await RefusalOf(etcd.PutAsync("k"))).ShouldBe("Unavailable: etcdserver: no leader");
        held.Elapsed.ShouldBeGreaterThan(TimeSpan.FromSeconds(3));
        var refusals = await ending;
        refusals.ShouldAllBe(refusal => refusal == "Unavailable: kvd: this node reaches no primary");

        _cluster.Nodes[1].Start();
        await Eventually.HoldsAsync(() => SucceedsAsync(etcd.GetAsync("k")));
        await idle.SendAsync(new LeaseId { ID = 1 });
        (await idle.NextAsync()).ID.ShouldBe(1);
    }

    /// <summary>The outage outlasts the impatient candidates, and the first attempts to delete their keys.</summary>
    [Test]
    public async Task A_campaign_waits_through_an_outage_and_one_that_has_failed_never_wins()
    {
        var own = (await _cluster.EtcdPrimaryAsync() + 1) % 3;
        using var etcd = _cluster.Etcd(own);
        using var impatient = new EtcdClient(_cluster.EtcdUrl(own)) { Timeout = TimeSpan.FromSeconds(6) };
        etcd.Headers.Add("hasleader", "true");
        var leases = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => etcd.GrantAsync()));
        var leader = (await CampaignAsync(etcd, leases[0])).Leader;
        var failing = CampaignAsync(impatient, leases[1]);
        await Eventually.HoldsAsync(async () => (await QueueAsync()).Count == 2, Eventually.Promptly);
        var waiting = CampaignAsync(etcd, leases[2]);
        await Eventually.HoldsAsync(async () => (await QueueAsync()).Count == 3, Eventually.Promptly);

        var others = _cluster.Nodes.Where((_, node) => node != own).ToList();
        others.ForEach(node => node.Signal(BackgroundProcess.SigStop));
        await Task.WhenAll(RefusalOf(failing), RefusalOf(CampaignAsync(impatient, leases[3])));
        for (var i = 0; i < 2; i++) await RefusalOf(etcd.GetAsync("k"));
        others.ForEach(node => node.Signal(BackgroundProcess.SigCont));

        await Eventually.HoldsAsync(() => SucceedsAsync(etcd.PutAsync("k")), Eventually.Promptly);
        await Eventually.HoldsAsync(async () => (await QueueAsync()).SequenceEqual([leases[0], leases[2]]), Eventually.Promptly);
        await etcd.CallAsync<EmptyResponse>("Election/Resign", new LeaderUpdate { Leader = leader });
        (await waiting).Leader.Lease.ShouldBe(leases[2]);
        (await QueueAsync()).ShouldBe([leases[2]]);

        async Task<List<long>> QueueAsync()
        {
            var queue = await etcd.SendAsync(new RangeRequest(Range("boss/*")) { SortTarget = SortTarget.Create });
            return [.. queue.Kvs.Select(record => record.Lease)];
        }
    }

    /// <summary>A node that was paused runs an abandoned call after its client has repeated it elsewhere.</summary>
    [Test]
    public async Task A_place_stays_until_the_last_call_with_its_lease_has_left()
    {
        using var etcd = _cluster.Etcd();
        using EtcdClient repeating = _cluster.Etcd(), abandoned = _cluster.Etcd(1), late = _cluster.Etcd(2);
        var leader = (await CampaignAsync(etcd, await etcd.GrantAsync())).Leader;
        var (winner, loser) = (await etcd.GrantAsync(), await etcd.GrantAsync());
        var waiting = CampaignAsync(etcd, winner);
        await Eventually.HoldsAsync(async () => await PlaceAsync(winner) is not null, Eventually.Promptly);
        var created = (await PlaceAsync(winner))!.CreateRevision;
        _ = CampaignAsync(abandoned, winner);
        await Eventually.HoldsAsync(async () => await PlaceAsync(winner) is { Version: > 1 }, Eventually.Promptly);
        abandoned.Dispose();

        // These calls leave later, so the withdrawal of the abandoned call has run when their key is gone.
        _ = (CampaignAsync(repeating, loser), CampaignAsync(late, loser));
        await Eventually.HoldsAsync(async () => await PlaceAsync(loser) is { Version: > 1 }, Eventually.Promptly);
        repeating.Dispose();
        late.Dispose();
        await Eventually.HoldsAsync(async () => await PlaceAsync(loser) is null, Eventually.Promptly);

        await etcd.CallAsync<EmptyResponse>("Election/Resign", new LeaderUpdate { Leader = leader });
        (await waiting).Leader.Rev.ShouldBe(created);

        async Task<KeyValue?> PlaceAsync(long lease) =>
            (await etcd.SendAsync(Range($"boss/{lease:x}"))).Kvs.SingleOrDefault();
    }

    [Test]
    public async Task A_node_that_is_stopped_withdraws_its_candidates()
    {
        using EtcdClient stopping = _cluster.Etcd(0), other = _cluster.Etcd(1);
        await CampaignAsync(stopping, await other.GrantAsync());
        var waiting = CampaignAsync(stopping, await other.GrantAsync());
        await Eventually.HoldsAsync(async () => (await other.SendAsync(Range("boss/*"))).Count == 2, Eventually.Promptly);
        _cluster.Nodes[0].Stop().ShouldBe(0);
        (await RefusalOf(waiting)).ShouldBe("Unavailable: etcdserver: server stopped");
        (await other.SendAsync(Range("boss/*"))).Count.ShouldBe(1);
    }

    [Test]
    public async Task The_first_member_list_of_a_starting_node_has_every_member_that_runs()
    {
        (await CountAfterRestartAsync()).ShouldBe(3);
        _cluster.Nodes[1].Kill();
        (await CountAfterRestartAsync()).ShouldBe(2);

        async Task<int> CountAfterRestartAsync()
        {
            _cluster.Nodes[2].Kill();
            _cluster.Nodes[2].Launch();
            Task<MemberListResponse> list = null!;
            await Eventually.HoldsAsync(async () =>
            {
                using var etcd = _cluster.Etcd(2);
                list = etcd.CallAsync<MemberListResponse>("Cluster/MemberList", new EmptyRequest());
                return await SucceedsAsync(list);
            });
            return (await list).Members.Count;
        }
    }

    [Test]
    public async Task Revisions_history_and_leases_survive_the_end_of_all_nodes([Values] bool isKilled)
    {
        long first, lease;
        using (var before = _cluster.Etcd())
        {
            (first, lease) = (await before.PutAsync("k", "1"), await before.GrantAsync());
            await before.PutAsync("k", "2", lease);
        }

        foreach (var node in _cluster.Nodes)
        {
            if (isKilled) node.Kill();
            else node.Stop();
        }

        for (var node = 0; node < 3; node++) _cluster.Nodes[node].Start();
        using var etcd = _cluster.Etcd(1);
        await Eventually.HoldsAsync(() => SucceedsAsync(etcd.GetAsync("k")));
        var record = (await etcd.SendAsync(Range("k"))).Kvs.Single();
        (record.CreateRevision, record.ModRevision, record.Version, record.Lease).ShouldBe((first, first + 1, 2, lease));
        (await etcd.GetAsync("k", first)).ShouldBe("1");
        (await etcd.PutAsync("k", "3")).ShouldBe(first + 2);
    }

    private static Task<CampaignResponse> CampaignAsync(EtcdClient etcd, long lease) =>
        etcd.CallAsync<CampaignResponse>(
            "Election/Campaign", new CampaignRequest { Name = Bytes("boss"), Lease = lease });
}
