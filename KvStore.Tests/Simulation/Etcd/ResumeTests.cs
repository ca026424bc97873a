using System.Text;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Etcd.StateMachine;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Simulation.Etcd;

/// <summary>Watches whose start revision has left the history.</summary>
[TestFixture]
internal sealed class ResumeTests
{
    /// <summary>The watch begins at the revision of the second field. Its events are the result, or "compacted".</summary>
    [TestCase("p/a", "other", "", "", ExpectedResult = "")]
    [TestCase("p/a", "other", "p/b -p/b", "p/a -p/a", ExpectedResult = "p/a -p/a")]
    [TestCase("p/a", "p/a", "", "", ExpectedResult = "p/a")]
    [TestCase("p/a", "p/a", "", "-p/a", ExpectedResult = "p/a -p/a")]
    [TestCase("p/a", "other", "p/a", "", ExpectedResult = "compacted")]
    [TestCase("p/a", "other", "p/a", "p/a", ExpectedResult = "compacted")]
    [TestCase("p/a", "other", "-p/a", "", ExpectedResult = "compacted")]
    [TestCase("p/a", "-p/a", "", "", ExpectedResult = "compacted")]
    [TestCase("absent", "other", "p/b -p/b", "absent", ExpectedResult = "absent")]
    [TestCase("absent", "other", "absent -absent", "", ExpectedResult = "compacted")]
    [TestCase("p/*", "other", "o -o q -q", "p/b", ExpectedResult = "p/b")]
    [TestCase("p/*", "p/b", "", "p/b", ExpectedResult = "p/b p/b")]
    [TestCase("p/*", "other", "p/b", "", ExpectedResult = "compacted")]
    [TestCase("p/*", "other", "p/b", "-p/b", ExpectedResult = "compacted")]
    [TestCase("p/*", "other", "p/b -p/b", "", ExpectedResult = "compacted")]
    public string A_watch_resumes_exactly_if_it_has_missed_nothing(string keys, string atStart, string dropped, string kept)
    {
        using var etcd = new EtcdCluster();
        etcd.Write("p/a", "p/old");
        etcd.Write("-p/old");
        var next = etcd.Write(atStart);
        foreach (var change in $"{dropped} other other".Split(' ', StringSplitOptions.RemoveEmptyEntries)) etcd.Write(change);
        var newest = etcd.Write("other");
        etcd.RunFor(13);
        etcd.OldestRows.ShouldBe([newest, newest, newest]);
        foreach (var change in kept.Split(' ', StringSplitOptions.RemoveEmptyEntries)) newest = etcd.Write(change);

        var events = new List<string>();
        while (next <= newest)
        {
            var page = etcd.History(keys, next);
            if (page.Oldest != 0) return "compacted";
            events.AddRange(page.Changes.Select(change => (change.Record.IsDeletion ? "-" : "") + KeyValues.KeyOf(change.Key).ToStringUtf8()));
            next = page.Next;
        }

        return string.Join(' ', events);
    }

    [Test]
    public void The_deleted_ranges_cover_every_deletion_and_spare_a_quiet_directory()
    {
        var (random, deleted, all) = (new Random(1), DeletedRanges.At(1), new List<(KeyRange Keys, long Revision)>());
        for (var revision = 1L; revision <= 50; revision++)
        {
            var some = Enumerable.Range(0, 100).Select(_ => (KeyRange.OfKey(Encoding.ASCII.GetBytes($"/{2 * random.Next(20)}/{random.Next()}")), revision));
            all.AddRange(some);
            deleted = deleted.With(all[^100..], revision + 1);
        }

        deleted.Ranges.Count.ShouldBe(DeletedRanges.MaxRanges);
        all.ShouldAllBe(one => !deleted.Excludes(one.Keys, one.Revision, 51));
        Enumerable.Range(0, 20).ShouldAllBe(n => deleted.Excludes(KeyRange.OfPrefix(Encoding.ASCII.GetBytes($"/{(2 * n) + 1}/")), 1, 51));
        deleted.Excludes(KeyRange.OfPrefix("/1/"u8), 1, 52).ShouldBeFalse();
    }

    [Test]
    public void After_a_forced_recovery_revisions_go_on_and_old_watches_must_list_again()
    {
        using var etcd = new EtcdCluster(SimCluster.SmallOptions);
        var known = etcd.Write("quiet");
        etcd.RunFor(1);
        etcd.Cluster.Crash(2);
        etcd.Cluster.Crash(3);
        etcd.RunFor(3);
        etcd.Cluster.ForceRecovery(2, 3);
        etcd.Cluster.World.RunUntil(etcd.Cluster.EveryPartitionIsLed, 20 * EtcdCluster.Second).ShouldBeTrue();

        var listed = etcd.Read(Range("quiet"));
        (listed.Header.Revision, listed.Kvs[0].ModRevision).ShouldBe((known + 1_000_000_000, known));
        foreach (var from in (long[])[known, known + 1, known + 500]) etcd.History("quiet", from).Oldest.ShouldBe(listed.Header.Revision + 1);
        Should.Throw<EtcdException>(() => etcd.Read(Range("quiet", known))).Message.ShouldContain("compacted");
        etcd.Cluster.Await(etcd.Cluster.Put(1, "{etcd}new", "v", WriteMode.Fast));
        etcd.RunFor(2);
        etcd.History("n*", listed.Header.Revision).Changes.ShouldHaveSingleItem().Record.ModRevision.ShouldBe(listed.Header.Revision + 1);
    }
}
