using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Tests.Processes.Api;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>The services Lock and Election. The same tests run against the installed etcd, so that they expect what it does.</summary>
[TestFixture(false)]
[TestFixture(true, Category = "Slow")]
[Parallelizable]
internal sealed class EtcdLockTests(bool isReal)
{
    private IDisposable _servers = null!;
    private string[] _urls = [];
    private EtcdClient _one = null!;
    private EtcdClient _other = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _servers = isReal ? new RealEtcd() : new KvdCluster(ClusterOptions.Etcd);
        _urls = _servers is KvdCluster cluster ? [cluster.EtcdUrl(0), cluster.EtcdUrl(1)] : [((RealEtcd)_servers).Url];
        (_one, _other) = (new EtcdClient(_urls[0]), new EtcdClient(_urls[^1]));
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _one?.Dispose();
        _other?.Dispose();
        _servers?.Dispose();
    }

    [Test]
    public async Task Waiters_get_the_lock_in_order_by_unlock_and_by_the_end_of_a_lease()
    {
        long[] leases = [await _one.GrantAsync(), await _one.GrantAsync(), await _one.GrantAsync()];
        var first = await LockAsync(_one, "order", leases[0]);
        first.Key.ToStringUtf8().ShouldBe($"order/{leases[0]:x}");
        (await LockAsync(_other, "order", leases[0])).Key.ShouldBe(first.Key);
        var second = await QueuedAsync(LockAsync(_other, "order", leases[1]), "order", 2);
        var third = await QueuedAsync(LockAsync(_one, "order", leases[2]), "order", 3);

        var unlocked = await _one.CallAsync<EmptyResponse>("Lock/Unlock", new UnlockRequest { Key = first.Key });
        (await second).Header.Revision.ShouldBe(unlocked.Header.Revision);
        third.IsCompleted.ShouldBeFalse();
        await _one.RevokeAsync(leases[1]);
        (await third).Header.Revision.ShouldBe(unlocked.Header.Revision + 1);
    }

    [Test]
    public async Task A_waiter_that_leaves_gives_up_its_place([Values] bool timesOut)
    {
        var name = $"leave-{timesOut}";
        await LockAsync(_one, name, await _one.GrantAsync());
        var impatient = new EtcdClient(_urls[^1]) { Timeout = TimeSpan.FromSeconds(timesOut ? 5 : 90) };
        var waiting = await QueuedAsync(LockAsync(impatient, name, await _one.GrantAsync()), name, 2);
        if (timesOut) (await RefusalOf(waiting)).ShouldNotStartWith("Cancelled");
        impatient.Dispose();
        await QueuedAsync(waiting, name, 1);
    }

    [Test]
    public async Task Many_contenders_exclude_each_other()
    {
        await _one.PutAsync("counter", "0");
        await Task.WhenAll(Enumerable.Range(0, 12).Select(async n =>
        {
            var (etcd, lease) = (n % 2 == 0 ? _one : _other, await _one.GrantAsync());
            for (var i = 0; i < 5; i++)
            {
                var held = await LockAsync(etcd, "contended", lease);
                await etcd.PutAsync("counter", $"{int.Parse((await etcd.GetAsync("counter"))!) + 1}");
                await etcd.CallAsync<EmptyResponse>("Lock/Unlock", new UnlockRequest { Key = held.Key });
            }
        }));
        (await _one.GetAsync("counter")).ShouldBe("60");
    }

    [Test]
    public async Task An_observer_sees_each_leader_and_each_value()
    {
        var name = new LeaderRequest { Name = Bytes("boss") };
        (await RefusalOf(_one.CallAsync<LeaderResponse>("Election/Leader", name))).ShouldBe("Unknown: election: no leader");
        var first = (await CampaignAsync(_one, "a")).Leader;
        using var observer = _other.Open<LeaderResponse>("Election/Observe");
        await observer.SendAsync(name);
        await observer.CompleteAsync();
        (await observer.NextAsync()).Kv.Key.ShouldBe(first.Key);
        var second = await QueuedAsync(CampaignAsync(_other, "d"), "boss", 2);
        foreach (var value in (string[])["b", "c"]) await UpdateAsync("Proclaim", first, value);
        await UpdateAsync("Resign", first);
        foreach (var value in (string[])["b", "c", "d"]) (await observer.NextAsync()).Kv.Value.ToStringUtf8().ShouldBe(value);

        (await _one.CallAsync<LeaderResponse>("Election/Leader", name)).Kv.CreateRevision.ShouldBe((await second).Leader.Rev);
        (await RefusalOf(UpdateAsync("Proclaim", first, "late"))).ShouldBe("Unknown: election: not leader");
        (await RefusalOf(UpdateAsync("Resign", null))).ShouldBe("Unknown: \"leader\" field must be provided");

        async Task<CampaignResponse> CampaignAsync(EtcdClient etcd, string value) => await etcd.CallAsync<CampaignResponse>(
            "Election/Campaign", new CampaignRequest { Name = name.Name, Lease = await etcd.GrantAsync(), Value = Bytes(value) });

        Task UpdateAsync(string method, LeaderKey? leader, string value = "") =>
            _one.CallAsync<EmptyResponse>($"Election/{method}", new LeaderUpdate { Leader = leader, Value = Bytes(value) });
    }

    [Test]
    public async Task The_gateway_locks_and_a_missing_lease_is_granted_or_refused()
    {
        using var http = new ApiClient(_urls[0]);
        var held = LockResponse.Parser.ParseJson((await http.SendAsync("POST /v3/lock/lock", """{"name":"bA=="}""")).Expect(200).Text);
        (await _one.RenewAsync((await _one.SendAsync(Range("l/*"))).Kvs.ShouldHaveSingleItem().Lease)).ShouldBe(60);
        (await http.SendAsync("POST /v3/lock/unlock", JsonFormatter.Default.Format(new UnlockRequest { Key = held.Key }))).Expect(200);
        (await _one.SendAsync(Range("l/*"))).Count.ShouldBe(0);
        (await RefusalOf(LockAsync(_one, "l", lease: 12345))).ShouldBe("Unknown: etcdserver: requested lease not found");
    }

    private static Task<LockResponse> LockAsync(EtcdClient etcd, string name, long lease) =>
        etcd.CallAsync<LockResponse>("Lock/Lock", new LockRequest { Name = Bytes(name), Lease = lease });

    /// <summary>Returns a call when its queue has so many keys.</summary>
    private async Task<T> QueuedAsync<T>(T call, string name, int keys)
    {
        await Eventually.HoldsAsync(async () => (await _one.SendAsync(Range($"{name}/*"))).Count == keys);
        return call;
    }
}
