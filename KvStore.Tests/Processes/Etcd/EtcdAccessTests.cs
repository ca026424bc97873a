using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Etcd;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>A token for the prefix "mine/" reaches nothing else.</summary>
[TestFixture]
[Parallelizable]
internal sealed class EtcdAccessTests
{
    private const string Denied = "PermissionDenied: etcdserver: permission denied";

    private KvdCluster _cluster = null!;
    private EtcdClient _all = null!;
    private EtcdClient _mine = null!;
    private long _past;

    private static IEnumerable<(string Key, string End)> ForeignRanges =>
        [("theirs/k", ""), ("mine", ""), ("mine0", ""), ("mine/", "mine1"), ("mine/", "mine0\0"), ("mine/", "\0"), ("min", "mine/z"), ("\0", "\0")];

    [OneTimeSetUp]
    public async Task Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _all = await _cluster.Etcd().LogInAsync("all", _cluster.Secret("all", "--prefix", "{etcd}"));
        _mine = await _cluster.Etcd().LogInAsync("mine", _cluster.Secret("mine", "--prefix", "{etcd}mine/"));
        _past = await _all.PutAsync("theirs/k", "old secret");
        await _all.PutAsync("theirs/k", "secret");
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _all.Dispose();
        _mine.Dispose();
        _cluster.Dispose();
    }

    [Test]
    public async Task Only_six_methods_serve_a_caller_without_a_valid_token(
        [Values(null, "mine", "mine.AAAA", "all.")] string? token)
    {
        using var http = new ApiClient(_cluster.EtcdUrl(0));
        EtcdMethods.All.Where(method => method.IsPublic).Select(method => method.Name)
            .ShouldBe(["Health/Check", "Health/Watch", "Cluster/MemberList", "Maintenance/Status", "Auth/AuthStatus", "Auth/Authenticate"]);
        foreach (var method in EtcdMethods.All.Where(method => !method.IsPublic))
        {
            var reply = await http.SendAsync($"POST /v3/{method.Path}", """{"key":"YQ=="}""", token is null ? [] : [$"Authorization: {token}"]);
            reply.Expect(token is null ? 400 : 401).Text.ShouldContain(token is null ? "user name is empty" : "invalid auth token");
        }
    }

    [Test]
    public async Task Locks_and_elections_stay_within_the_prefix()
    {
        await _mine.CallAsync<LockResponse>("Lock/Lock", new LockRequest { Name = Bytes("mine/lock") });
        var foreign = new LeaderUpdate { Leader = new LeaderKey { Key = Bytes("theirs/k"), Rev = _past } };
        foreach (var method in (string[])["Lock/Lock", "Lock/Unlock", "Election/Campaign", "Election/Leader", "Election/Observe"])
            (await RefusalOf(_mine.CallAsync<EmptyResponse>(method, new LeaderRequest { Name = Bytes("theirs/k") }))).ShouldBe(Denied, method);
        foreach (var method in (string[])["Election/Proclaim", "Election/Resign"])
            (await RefusalOf(_mine.CallAsync<EmptyResponse>(method, foreign))).ShouldBe(Denied, method);
    }

    [Test]
    public async Task A_waiter_whose_token_is_revoked_gives_up_its_place()
    {
        var request = new LockRequest { Name = Bytes("revoked/lock") };
        await _all.CallAsync<LockResponse>("Lock/Lock", request);
        using var etcd = await _cluster.Etcd().LogInAsync("revoked", _cluster.Secret("revoked", "--prefix", "{etcd}revoked/"));
        var waiting = etcd.CallAsync<LockResponse>("Lock/Lock", request);
        await Eventually.HoldsAsync(async () => (await _all.SendAsync(Range("revoked/*"))).Count == 2, Eventually.Promptly);
        _cluster.Done("token", "revoke", "revoked");
        (await SucceedsAsync(waiting)).ShouldBeFalse();
        await Eventually.HoldsAsync(async () => (await _all.SendAsync(Range("revoked/*"))).Count == 1, Eventually.Promptly);
    }

    [Test]
    public async Task A_password_counts_only_with_its_own_name()
    {
        using var etcd = _cluster.Etcd();
        var secret = _cluster.Secret("named", "--prefix", "{etcd}named/");
        foreach (var (name, password) in new[] { ("all", secret), ("named", ""), ("named", "00"), ("anybody", ""), ("", "") })
            (await RefusalOf(etcd.LogInAsync(name, password))).ShouldBe("InvalidArgument: etcdserver: authentication failed, invalid user ID or password");
        (await etcd.LogInAsync("named", secret)).Token!.ShouldNotContain(secret);
    }

    [TestCaseSource(nameof(ForeignRanges))]
    public async Task No_call_reaches_a_range_beyond_the_prefix((string Key, string End) range)
    {
        var (key, end) = (Bytes(range.Key), Bytes(range.End));
        var (read, delete) = (new RangeRequest { Key = key, RangeEnd = end }, new DeleteRangeRequest { Key = key, RangeEnd = end });
        (await RefusalOf(_mine.SendAsync(read))).ShouldBe(Denied);
        (await RefusalOf(_mine.SendAsync(new RangeRequest(read) { Revision = _past }))).ShouldBe(Denied);
        (await RefusalOf(_mine.SendAsync(new RangeRequest(read) { CountOnly = true, Serializable = true }))).ShouldBe(Denied);
        (await RefusalOf(_mine.SendAsync(delete))).ShouldBe(Denied);
        TxnRequest[] inner =
        [
            new() { Compare = { new Compare { Key = key, RangeEnd = end } } }, new() { Success = { Op(read) } }, new() { Failure = { Op(delete) } },
            new() { Success = { Op(Put("mine/a")) }, Failure = { Op(Put("theirs/k")) } },
        ];
        foreach (var txn in inner.Concat(inner.Select(txn => new TxnRequest { Failure = { Op(new TxnRequest { Success = { Op(txn) } }) } })))
            (await RefusalOf(_mine.SendAsync(txn))).ShouldBe(Denied);
        var (stream, created) = await _mine.WatchAsync(new WatchCreateRequest { Key = key, RangeEnd = end, StartRevision = _past });
        stream.Dispose();
        (created.Canceled, created.CancelReason).ShouldBe((true, "rpc error: code = PermissionDenied desc = etcdserver: permission denied"));
        (await _all.GetAsync("theirs/k")).ShouldBe("secret");
    }

    [Test]
    public async Task A_watch_of_the_prefix_shows_only_its_part_of_a_revision([Values] bool isLive)
    {
        var key = $"mine/watched/{isLive}";
        var both = new TxnRequest { Success = { Op(Put("theirs/watched")), Op(Put(key, "1")), Op(Put("theirs/watched too")) } };
        var from = isLive ? 0 : (await _all.SendAsync(both)).Header.Revision;
        using var stream = (await _mine.WatchAsync(Watch("mine/*", from))).Stream;
        if (isLive) await _all.SendAsync(both);
        (await stream.EventsAsync(1)).Texts().ShouldBe([$"{key}=1"]);
    }

    [Test]
    public async Task A_lease_with_a_foreign_key_is_foreign()
    {
        var lease = await _mine.GrantAsync();
        await _mine.PutAsync("mine/leased", lease: lease);
        (await _mine.RenewAsync(lease)).ShouldBe(600);
        (await LeasesAsync()).ShouldContain(lease);
        await _all.PutAsync("theirs/leased", lease: lease);

        (await RefusalOf(_mine.RevokeAsync(lease))).ShouldBe(Denied);
        (await RefusalOf(_mine.RenewAsync(lease))).ShouldBe(Denied);
        (await RefusalOf(_mine.PutAsync("mine/more", lease: lease))).ShouldBe(Denied);
        var nested = new TxnRequest { Success = { Op(new TxnRequest { Success = { Op(Put("mine/more", lease: lease)) } }) } };
        (await RefusalOf(_mine.SendAsync(nested))).ShouldBe(Denied);
        (await RefusalOf(_mine.CallAsync<EmptyResponse>("Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = lease, Keys = true }))).ShouldBe(Denied);
        (await LeasesAsync()).ShouldNotContain(lease);

        await _all.PutAsync("theirs/leased", "kept");
        await _mine.RevokeAsync(lease);
        (await _all.GetAsync("theirs/leased"), await _all.GetAsync("mine/leased")).ShouldBe(("kept", null));

        async Task<IEnumerable<long>> LeasesAsync() =>
            (await _mine.CallAsync<LeaseLeasesResponse>("Lease/LeaseLeases", new EmptyRequest())).Leases.Select(listed => listed.ID);
    }

    [Test]
    public async Task Compaction_needs_all_keys_and_each_call_its_role()
    {
        (await RefusalOf(_mine.CallAsync<EmptyResponse>("KV/Compact", new CompactionRequest { Revision = 1 }))).ShouldBe(Denied);
        using var reader = await _cluster.Etcd().LogInAsync("reader", _cluster.Secret("reader", "--role", "read", "--all-keys"));
        using var outside = await _cluster.Etcd().LogInAsync("outside", _cluster.Secret("outside", "--prefix", "theirs/"));
        using var monitor = await _cluster.Etcd().LogInAsync("monitor", _cluster.Secret("monitor", "--role", "monitor"));
        using var backup = await _cluster.Etcd().LogInAsync("backup", _cluster.Secret("backup", "--role", "backup"));
        (await reader.GetAsync("theirs/k")).ShouldBe(await _all.GetAsync("theirs/k"));
        (await RefusalOf(reader.GetAsync("theirs/k", _past))).ShouldEndWith("has been compacted");
        foreach (var etcd in (EtcdClient[])[reader, outside, monitor, backup])
        {
            (await RefusalOf(etcd.PutAsync("theirs/k"))).ShouldBe(Denied);
            (await RefusalOf(etcd.GrantAsync())).ShouldBe(Denied);
            if (etcd != reader && etcd != backup) (await RefusalOf(etcd.GetAsync("theirs/k"))).ShouldBe(Denied);
        }
    }

    [Test]
    public async Task The_first_of_several_tokens_counts([Values] bool areEqual)
    {
        using var etcd = _cluster.Etcd();
        etcd.Token = _mine.Token;
        etcd.Headers.Add("token", (areEqual ? _mine : _all).Token!);
        await etcd.PutAsync("mine/twice");
        (await RefusalOf(etcd.GetAsync("theirs/k"))).ShouldBe(Denied);
    }

    [Test]
    public async Task Status_without_a_token_names_the_leader_and_nothing_of_the_data()
    {
        using var etcd = _cluster.Etcd();
        var status = await StatusAsync(etcd);
        status.Leader.ShouldNotBe(0UL);
        (status.Version, status.DbSize, status.RaftIndex, status.Header.Revision).ShouldBe(("3.5.24", 1, 0UL, 0));
        (await StatusAsync(_mine)).Header.Revision.ShouldBeGreaterThan(_past);
        etcd.Token = "mine.AAAA";
        (await RefusalOf(StatusAsync(etcd))).ShouldEndWith("invalid auth token");

        static Task<StatusResponse> StatusAsync(EtcdClient client) =>
            client.CallAsync<StatusResponse>("Maintenance/Status", new EmptyRequest());
    }

    [Test]
    public async Task A_session_is_valid_on_every_node_until_its_token_is_revoked()
    {
        using var first = await _cluster.Etcd().LogInAsync("brief", _cluster.Secret("brief", "--all-keys"));
        using var second = _cluster.Etcd(1);
        second.Token = first.Token;
        await Eventually.HoldsAsync(() => SucceedsAsync(second.PutAsync("brief")), Eventually.Promptly);
        using var stream = (await second.WatchAsync(Watch("brief"))).Stream;
        _cluster.OutputOf("token", "revoke", "brief");
        await Eventually.HoldsAsync(async () => !await SucceedsAsync(second.GetAsync("brief")), Eventually.Promptly);
        await _all.PutAsync("brief", "later");
        await RefusalOf(stream.NextAsync());
        (await RefusalOf(first.GetAsync("brief"))).ShouldBe("Unauthenticated: etcdserver: invalid auth token");
    }
}
