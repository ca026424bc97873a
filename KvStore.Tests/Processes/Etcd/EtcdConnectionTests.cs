using KvStore.Core.Node.Etcd.Messages;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

[TestFixture]
[Parallelizable]
[Slow]
internal sealed class EtcdConnectionTests
{
    /// <summary>
    /// The reset of the unread response comes after 30 s, so the others have been unused for as long.
    /// </summary>
    [Test]
    public async Task An_unused_connection_and_an_unread_watch_stay_and_each_close_begins_with_GOAWAY()
    {
        using var cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        using var etcd = await cluster.Etcd().LogInAsync("app", cluster.Secret("app", "--all-keys"));
        var revision = await etcd.PutAsync("k", new string('v', 500_000));
        etcd.Headers.Add("hasleader", "true");
        using var renewals = etcd.Open<LeaseResponse>("Lease/LeaseKeepAlive");
        var lease = new LeaseId { ID = await etcd.GrantAsync() };
        await renewals.SendAsync(lease);
        await renewals.NextAsync();
        using RawHttp2 unused = new(cluster.EtcdPorts[0]), slow = new(cluster.EtcdPorts[0]);
        slow.Call(1, "Watch/Watch", new WatchRequest { CreateRequest = Watch("k", revision) }, etcd.Token!);
        slow.Call(3, "KV/Range", Range("k"), etcd.Token!);
        slow.Await(RawHttp2.Reset).ShouldBe(3);
        await renewals.SendAsync(lease);
        (await renewals.NextAsync()).TTL.ShouldBe(600);
        slow.Resume(1);
        slow.Await(RawHttp2.Data).ShouldBe(1);
        unused.Call(1, "Auth/AuthStatus", new EmptyRequest());
        unused.Resume(1);
        unused.Await(RawHttp2.Data).ShouldBe(1);

        cluster.OutputOf("token", "revoke", "app");
        slow.Await(RawHttp2.GoAway);
        cluster.Nodes[0].Stop();
        unused.Await(RawHttp2.GoAway);
    }
}
