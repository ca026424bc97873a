using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using NUnit.Framework;
using Shouldly;
using static KvStore.Protocol.Messages.EtcdImportOperations;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>What the nodes do with the <see cref="EtcdImportOperations"/>.</summary>
internal sealed class ImportOperationTests
{
    [Test]
    public void Imported_revisions_outlast_a_failover_a_power_cut_and_the_retention([Values(1, 500)] int keys)
    {
        using var etcd = new EtcdCluster();
        var cluster = etcd.Cluster;
        etcd.Write("before");
        cluster.BodyOf(Send(cluster, RaiseTo(5000)));
        cluster.BodyOf(Send(cluster, [.. Enumerable.Range(0, keys).Select(n => Imported($"{{etcd}}k{n}"))]));

        var revision = 5001L;
        foreach (var nodes in (int[][])[[cluster.LeaderOf("{etcd}")], [1, 2, 3]])
        {
            foreach (var node in nodes) cluster.Crash(node);
            etcd.RunFor(5);
            foreach (var node in nodes) cluster.Restart(node);
            etcd.RunFor(15);
            etcd.OldestRows.ShouldBe([revision, revision, revision]);
            etcd.Read(Range("k*")).Kvs.Select(record => (record.CreateRevision, record.ModRevision, record.Version))
                .ShouldBe(Enumerable.Repeat((30L, 5001L, 9L), keys));
            etcd.Write("after").ShouldBe(++revision);
        }
    }

    [Test]
    public void A_listener_that_starts_beside_the_raise_continues_there([Values] bool isRaiseFirst)
    {
        using var cluster = new SimCluster(1, 3, 16, SimCluster.SmallOptions).Led(3 * EtcdCluster.Second);
        var raise = isRaiseFirst ? Send(cluster, RaiseTo(5000)) : null;
        var enable = cluster.Send(1, FrameType.EtcdWrite, new EtcdCall { Enable = new EmptyRequest() }.ToByteArray());
        cluster.BodyOf(raise ?? Send(cluster, RaiseTo(5000)));
        cluster.BodyOf(enable);
        var state = cluster.Send(1, FrameType.History, new HistoryRequest(EtcdKeys.All, 0).Encode);
        HistoryReply.Decode(cluster.BodyOf(state)).Current.ShouldBe(5000);
    }

    [Test]
    public void A_running_watch_misses_nothing_across_raises_or_learns_that_it_is_too_late()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        List<long> written = [etcd.Write("k"), etcd.Write("k")];
        foreach (var revision in (int[])[100, 5000]) etcd.Cluster.BodyOf(Send(etcd.Cluster, RaiseTo(revision)));
        written.Add(etcd.Write("k"));
        etcd.Cluster.BodyOf(Send(etcd.Cluster, RaiseTo(6000)));
        written.Add(etcd.Write("k"));
        etcd.RunFor(3);

        var seen = new List<long>();
        for (var next = written[0]; next <= written[^1];)
        {
            var page = etcd.History("k", from: next);
            (page.Oldest, page.Next > next).ShouldBe((0, true));
            seen.AddRange(page.Changes.Select(change => change.Record.ModRevision));
            next = page.Next;
        }

        seen.ShouldBe(written);
        etcd.RunFor(15);
        etcd.History("k", from: written[2]).Oldest.ShouldBe(6001);
    }

    [Test]
    public void A_raise_lowers_neither_the_revision_nor_the_compaction()
    {
        using var etcd = new EtcdCluster();
        for (var n = 0; n < 5; n++) etcd.Write("k");
        foreach (var revision in (int[])[4, 3]) etcd.Cluster.BodyOf(Send(etcd.Cluster, RaiseTo(revision)));
        var state = etcd.History("k", from: 0);
        (state.Current, state.Compacted).ShouldBe((6, 4));
    }

    [Test]
    public void Only_well_formed_strong_operations_pass()
    {
        foreach (var valid in (WriteOperation[])[RaiseTo(MaxNumber), Imported("{etcd}k")])
        {
            ViewOf(valid).Check().ShouldBeNull();
            ViewOf(valid, WriteMode.Fast).Check().ShouldNotBeNull();
            ViewOf(valid with { Value = new byte[7] }).Check().ShouldNotBeNull();
            ViewOf(valid with { Key = "other"u8.ToArray() }).Check().ShouldNotBeNull();
            ViewOf(valid with { TtlMs = 1 }).Check().ShouldNotBeNull();
        }

        ViewOf(RaiseTo(MaxNumber + 1)).Check().ShouldNotBeNull();
        ViewOf(RaiseTo(9) with { Key = "{etcd}own/"u8.ToArray() }).Check().ShouldNotBeNull();
        ViewOf(Imported("{etcd}k", version: long.MaxValue)).Check().ShouldNotBeNull();
    }

    private static WriteOperation Imported(string key, long version = 9) =>
        WithOrigin(WriteOperation.Put(key, "v"), new EtcdOrigin(30, version));

    private static WriteRequestView ViewOf(WriteOperation operation, WriteMode mode = WriteMode.Strong) =>
        WriteRequestView.Decode(RandomMessages.Bytes(body => WriteRequest.Encode(body, mode, [operation])));

    private static SimReply Send(SimCluster cluster, params WriteOperation[] operations) =>
        cluster.Send(1, FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, operations));
}
