using KvStore.Tests.Systemd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>etcd's keys come into a cluster from a real etcd, or from a snapshot.</summary>
[TestFixture]
[Slow]
[Parallelizable]
internal sealed class EtcdMoveTests
{
    private string _directory = null!;

    [SetUp]
    public void MakeDirectory() => _directory = Directory.CreateTempSubdirectory("kvd-move-").FullName;

    [TearDown]
    public void DeleteDirectory() => Directory.Delete(_directory, recursive: true);

    [Test]
    public async Task The_how_to_copies_the_keys_and_gives_etcdctl_access_with_TLS_and_a_token()
    {
        using var source = new RealEtcd();
        using var etcd = new EtcdClient(source.Url);
        await etcd.PutAsync("/shop/größe", "two\nlines");
        await etcd.PutAsync("/shop/lock", "held", await etcd.GrantAsync());
        using var cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        var (page, url) = (new HowTo("move-from-etcd.md"), cluster.EtcdUrl(1, "https"));

        cluster.RunAsOperator(_directory, $"export ETCDCTL_ENDPOINTS={source.Url}\n{page["copy.sh"]}");
        var read = $"etcdctl --endpoints {url} --cacert ca.pem --user \"shop:$secret\" get --prefix /shop/";
        cluster.RunAsOperator(_directory, page.Credentials() + page["login.sh"].Replace("https://host1:2379", url) + read)
            .ShouldBe("OK\n/shop/größe\ntwo\nlines\n/shop/motd\nhello");
    }

    [Test]
    public async Task A_snapshot_has_the_records_without_leases_and_its_restore_is_a_change_that_watchers_see()
    {
        using (var old = new KvdCluster(ClusterOptions.Etcd))
        {
            using var before = old.Etcd();
            foreach (var value in (string[])["1", "2", "3"]) await before.PutAsync("k/plain", value);
            await before.PutAsync("k/leased", "held", await before.GrantAsync());
            old.RunAsOperator(_directory, "kvctl snapshot save all.kvsnap");
        }

        using var cluster = new KvdCluster(ClusterOptions.Etcd);
        using var etcd = cluster.Etcd();
        using var stream = (await etcd.WatchAsync(Watch("k/*"))).Stream;
        cluster.RunAsOperator(_directory, "kvctl snapshot restore all.kvsnap");

        var record = (await etcd.SendAsync(Range("k/*"))).Kvs.ShouldHaveSingleItem();
        (record.Value, record.CreateRevision, record.Version).ShouldBe((Bytes("3"), record.ModRevision, 1));
        if (record.ModRevision == 2)
        {
            (await stream.EventsAsync(1)).Single().Kv.ShouldBe(record);
            return;
        }

        // A timer raises the revision far above the old cluster's, and it has fired before the record arrived.
        record.ModRevision.ShouldBeGreaterThan(int.MaxValue);
        (await stream.NextAsync()).CompactRevision.ShouldBeGreaterThan(int.MaxValue);
    }
}
