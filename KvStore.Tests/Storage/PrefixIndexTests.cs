using System.Buffers;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Prefixes;
using KvStore.Core.Storage.Table;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>The prefix index excludes partitions that lack a prefix, and errs only towards "maybe".</summary>
internal sealed class PrefixIndexTests
{
    private SimEngine _sim = null!;

    [SetUp]
    public void Open() => _sim = new SimEngine(1);

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void After_a_restart_it_excludes_nothing_until_it_has_read_the_tables()
    {
        var store = Create(1);
        Put(store, "a/b/c");
        _sim.Engine.FlushAll();
        Reopen();
        store = _sim.Engine.Find(store.Id)!;
        Excludes(store, "x/").ShouldBeFalse();
        Build(store);
        (Excludes(store, "x/"), Excludes(store, "a/"), Excludes(store, "a/b/"), Excludes(store, "a/c/")).ShouldBe((true, false, false, true));
        List(store, "a/b/").ShouldBe(["a/b/c"]);
    }

    [Test]
    public void It_excludes_nothing_if_a_table_cannot_be_read()
    {
        var store = Create(1);
        Put(store, "a/b/c");
        _sim.Engine.FlushAll();
        var table = _sim.Disk.List(SimEngine.Directory).Single(name => name.EndsWith(".sst", StringComparison.Ordinal));
        _sim.Disk.FlipBit($"{SimEngine.Directory}/{table}", offset: 0, bit: 0);
        Reopen();
        store = _sim.Engine.Find(store.Id)!;

        Build(store);

        (Excludes(store, "a/"), Excludes(store, "x/")).ShouldBe((false, false));
        Should.Throw<CorruptionException>(() => List(store, "a/"));
    }

    [Test]
    public void A_large_partition_is_read_only_after_many_listings()
    {
        var (store, random) = (Create(1), new Prng(1));
        for (var n = 0; n < 100; n++) Put(store, $"a/{n}", Convert.ToHexString(Records.Value(random, 5_000)));
        var listings = 0;
        for (; !Excludes(store, "x/"); listings++)
        {
            List(store, "x/").ShouldBeEmpty();
            _sim.Scheduler.RunUntilIdle();
        }

        listings.ShouldBeInRange(256, 1024);
    }

    [Test]
    public void A_scan_from_before_the_build_sees_a_key_that_was_deleted_since()
    {
        var store = Create(1);
        Put(store, "a/b");
        using var before = store.PinBoth();
        store.Delete(2, "a/b");
        Build(store);
        Excludes(store, "a/").ShouldBeTrue();
        before.Scan("a/"u8, "a0"u8).MoveNext().ShouldBeTrue();
    }

    [Test]
    public void Fast_writes_count_before_they_are_applied([Values] bool isDetached)
    {
        var store = Create(1);
        Build(store);
        if (isDetached)
        {
            store.Overlay.BeginDetached();
            store.Overlay.PutDetached("a/b"u8, "v"u8, Records.Info(1));
            store.Overlay.PublishDetached();
        }
        else
        {
            store.Overlay.Put(new LogIndex(1), "a/b"u8, "v"u8, Records.Info(1));
            store.Overlay.Publish(new LogIndex(1));
        }

        Excludes(store, "a/").ShouldBeFalse();
        List(store, "a/").ShouldBe(["a/b"]);
    }

    [Test]
    public void A_column_that_is_full_of_deleted_prefixes_is_built_again()
    {
        var (store, neighbor) = (Create(1), Create(65));
        Put(neighbor, "kept/key");
        Build(store);
        Build(neighbor);
        for (var n = 0; n < 1_000; n++)
        {
            Put(store, $"job-{n}/key");
            store.Delete(store.Applied.Index.Value + 1, $"job-{n}/key");
        }

        Excludes(store, "x/").ShouldBeFalse();
        Build(store);
        Excludes(store, "x/").ShouldBeTrue();
        List(neighbor, "kept/").ShouldBe(["kept/key"], "its bits were cleared with those of the column");
    }

    [Test]
    public void The_simulation_finds_a_wrong_exclusion_without_a_disk_call([Values] bool isFlushed)
    {
        var store = Create(1);
        Put(store, "a/b");
        if (isFlushed) _sim.Engine.FlushAll();
        store.Prefixes.BeginBuild(new PrefixColumn(new ulong[64], 0));
        store.Prefixes.EndBuild(store.Generation, store.Applied.Index);
        var calls = _sim.Disk.Steps;
        Excludes(store, "x/").ShouldBeTrue();
        Should.Throw<InvariantException>(() => Excludes(store, "a/")).Message.ShouldContain("hides 'a/b'");
        Should.Throw<InvariantException>(() => List(store, "a/"));
        _sim.Disk.Steps.ShouldBe(calls);
    }

    /// <summary>Builds run in steps, between writes, flushes, restarts and snapshots. Two of the partitions share a column.</summary>
    [Test]
    public void Listings_agree_with_a_model([Range(1, 8)] int seed)
    {
        var random = new Prng((ulong)seed);
        ushort[] ids = [1, 2, 65];
        var models = ids.ToDictionary(id => Create(id).Id, _ => new SortedSet<string>(StringComparer.Ordinal));
        var excluded = 0;
        for (var step = 0; step < 6_000; step++)
        {
            var (store, key) = (Any(), $"{Directory()}{random.Next(3)}");
            var (model, index) = (models[store.Id], store.Applied.Index.Next);
            switch (random.Next(1_000))
            {
                case < 150 when model.Add(key):
                    Put(store, key, new string('v', 200));
                    break;
                case < 200 when model.Add(key):
                    store.Adopt(store.Stage(writer => writer.Put(index, Records.Key(key), "v"u8, Records.Info(index.Value))));
                    store.Publish(Records.State(index.Value));
                    break;
                case < 300 when model.Count > 0:
                    key = model.ElementAt(random.Next(model.Count));
                    model.Remove(key);
                    store.Delete(index.Value, key);
                    break;
                case 997 when Any() is var source && source.Applied.Index > index:
                    Copy(source, store);
                    models[store.Id] = new SortedSet<string>(models[source.Id], StringComparer.Ordinal);
                    break;
                case 998:
                    _sim.Engine.FlushAll();
                    Reopen();
                    break;
                case > 700:
                    _sim.Scheduler.RunOne();
                    break;
            }

            var (listed, prefix) = (Any(), Directory());
            var due = models[listed.Id].Where(one => one.StartsWith(prefix, StringComparison.Ordinal)).ToList();
            List(listed, prefix).ShouldBe(due, $"'{prefix}' at step {step}");
            if (!Excludes(listed, prefix)) continue;
            due.ShouldBeEmpty($"'{prefix}' at step {step}");
            excluded++;
        }

        excluded.ShouldBeGreaterThan(300);

        PartitionStore Any() => _sim.Engine.Find(new PartitionId(ids[random.Next(ids.Length)]))!;

        string Directory() => string.Concat(Enumerable.Range(0, 1 + random.Next(seed)).Select(_ => $"{random.Next(3 + (40 / seed))}{"/:"[random.Next(2)]}"));
    }

    internal static bool Excludes(PartitionStore store, string prefix) =>
        store.Excludes(KeyPrefixes.DeepestOf(Records.Key(prefix), EndOf(prefix))!.Value, includeOverlay: true);

    internal static List<string> List(PartitionStore store, string prefix)
    {
        using var scan = store.OpenScan(Records.Key(prefix), EndOf(prefix), includeOverlay: true, nowMs: 0);
        var keys = new List<string>();
        while (scan.MoveNext())
            if (!scan.Info.IsTombstone) keys.Add(Encoding.UTF8.GetString(scan.Key));
        return keys;
    }

    private static byte[] EndOf(string prefix) => Records.Key(prefix[..^1] + (char)(prefix[^1] + 1));

    private static void Put(PartitionStore store, string key, string value = "v") => store.Put(store.Applied.Index.Value + 1, key, value);

    private static void Copy(PartitionStore source, PartitionStore target)
    {
        using var export = source.BeginExport();
        var ingest = target.BeginIngest(export.State, export.Configuration);
        for (var more = true; more;)
        {
            var chunk = new ArrayBufferWriter<byte>();
            more = export.Read(chunk, 2_000);
            ingest.Write(chunk.WrittenSpan);
        }

        ingest.Install();
    }

    private PartitionStore Create(ushort id) => _sim.Engine.CreatePartition(new PartitionId(id), []);

    private void Build(PartitionStore store)
    {
        for (var n = 0; n < 200; n++) List(store, $"none-{n}/");
        _sim.Scheduler.RunUntilIdle();
    }

    private void Reopen()
    {
        _sim.Dispose();
        _sim = new SimEngine(2, _sim.Disk);
    }
}
