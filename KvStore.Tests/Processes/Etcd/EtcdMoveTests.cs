using System.Globalization;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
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

        cluster.RunAsOperator(_directory, page["stores.sh"].Replace("http://old1:2379", source.Url) + page["copy.sh"]);
        var read = $"etcdctl --endpoints {url} --cacert ca.pem --user \"shop:$secret\" get --prefix /shop/";
        cluster.RunAsOperator(_directory, page.Credentials() + page["login.sh"].Replace("https://host1:2379", url) + read)
            .ShouldBe("OK\n/shop/größe\ntwo\nlines\n/shop/motd\nhello");

        // Any token may import its own keys, but only one for the whole keyspace may end the watches of others.
        var import = $"etcdctl --endpoints {source.Url} get /shop/ --prefix -w json | "
            + "command kvctl import --format etcd --prefix '{etcd}' - 2>&1 --token-file ";
        cluster.RunAsOperator(_directory, $"{import}shop.token || {import}shop.token --yes")
            .ShouldMatch("(?s)may not write all of.*not in the input: .*/shop/motd.*Records written: 1");
        cluster.RunAsOperator(_directory, $"kvctl token create all --prefix '{{etcd}}' > all.token\n{import}all.token")
            .ShouldContain("The etcd revision is now");
    }

    [Test]
    public async Task Revisions_rise_across_the_how_tos_move_and_its_way_back()
    {
        using var source = new RealEtcd();
        using var cluster = new KvdCluster(ClusterOptions.Etcd);
        using var etcd = new EtcdClient(source.Url);
        using var kvd = cluster.Etcd();
        foreach (var key in (string[])["k/c", "k/old", "k/a", "k/b \"\n", "k/c"]) await etcd.PutAsync(key, "\0\n");
        await etcd.PutAsync("k/session", "once", await etcd.GrantAsync());
        Run("leased.sh").ShouldBe("k/session");
        Run("copy.sh", "compare.sh").ShouldEndWith("equal");

        await etcd.SendAsync(Delete("k/old"));
        Run("exec 2>&1", "copy.sh").ShouldMatch("not in the input: .*k/old");
        Run("compare.sh", "echo status $?").ShouldBe("> [\"k/old\"]\nstatus 1");
        await kvd.SendAsync(Delete("k/old"));
        for (var n = 0; n < 30; n++) await etcd.PutAsync("k/a", "\0\n");
        Run("compare.sh", "echo status $?").ShouldMatch(@"^revision \d+ is not above \d+\nstatus 1$");
        using var running = (await kvd.WatchAsync(Watch("other"))).Stream;
        await MoveAsync(etcd, kvd, "empty.sh", "copy.sh");
        await kvd.PutAsync("other", "still watched");
        (await running.EventsAsync(1)).Single().Kv.Value.ShouldBe(Bytes("still watched"));

        await kvd.SendAsync(Delete("k/c"));
        await kvd.PutAsync("k/other-session", "once", await kvd.GrantAsync());
        for (var n = 0; n < 30; n++) await kvd.PutAsync("k/0", new string('x', 200_000));
        Run("back-save.sh", "back-copy.sh", "echo status $?").ShouldEndWith("status 1");
        (await etcd.GetAsync("k/c")).ShouldNotBeNull();
        await MoveAsync(kvd, etcd, "back-save.sh", "back-count.sh", "back-copy.sh");

        async Task MoveAsync(EtcdClient from, EtcdClient to, params string[] steps)
        {
            var fence = FenceOf(from);
            var before = await from.SendAsync(Range("k/*"));
            Run([.. steps, "compare.sh"]).ShouldEndWith("equal");

            var after = (await to.SendAsync(Range("k/*"))).Kvs;
            ByCreation(after).ShouldBe(ByCreation(before.Kvs.Where(record => record.Lease == 0)));
            after.ShouldAllBe(record => record.ModRevision > before.Header.Revision);
            using var resumed = (await to.WatchAsync(Watch("k/*", before.Header.Revision + 1))).Stream;
            (await resumed.NextAsync()).CompactRevision.ShouldBeGreaterThan(before.Header.Revision);
            FenceOf(to).ShouldBeGreaterThan(fence);
        }

        long FenceOf(EtcdClient store) => long.Parse(
            Run($"{(store == kvd ? "on_kvd" : "on_etcd")} lock job printenv ETCD_LOCK_REV"),
            CultureInfo.InvariantCulture);

        // A step is a script of the how-to, or a command.
        string Run(params string[] steps)
        {
            var (page, reference) = (new HowTo("move-from-etcd.md"), new HowTo("../reference/etcd-move.md"));
            var scripts = steps.Prepend("stores.sh").Select(step =>
                step == "leased.sh" || step.StartsWith("back-", StringComparison.Ordinal) ? reference[step]
                : step.EndsWith(".sh", StringComparison.Ordinal) ? page[step]
                : step);
            return cluster.RunAsOperator(_directory, string.Join('\n', scripts)
                .Replace("http://old1:2379", source.Url).Replace("http://host1:2379", cluster.EtcdUrl(1)));
        }

        static IEnumerable<(ByteString, ByteString)> ByCreation(IEnumerable<KeyValue> records) =>
            records.OrderBy(record => record.CreateRevision).Select(record => (record.Key, record.Value));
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
