using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Releases;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>A listing skips the tables whose filter lacks its prefix, and still misses no key.</summary>
internal sealed class KeyPrefixTests
{
    [Test]
    [Slow]
    public void Listings_agree_with_a_model([Range(1, 6)] int seed)
    {
        using var sim = new SimEngine((ulong)seed);
        var (random, model) = (new Prng((ulong)seed), new SortedSet<string>(StringComparer.Ordinal));
        PartitionStore[] stores = [sim.Engine.CreatePartition(new PartitionId(1), []), sim.Engine.CreatePartition(new PartitionId(2), [])];
        for (var index = 1UL; index <= 3_000; index++)
        {
            var key = Text(1 + random.Next(seed % 2 == 0 ? 16 : 5));
            stores[0].Put(index, Text(6), "other");
            if (model.Add(key)) stores[1].Put(index, key, "");
            else if (model.Remove(key)) stores[1].Delete(index, key);
            if (index % 100 == 0) sim.Engine.RequestFlush();
            sim.Scheduler.RunUntilIdle();

            var start = key[..(1 + random.Next(key.Length))];
            var end = random.Chance(1, 2) ? start[..^1] + (char)(start[^1] + 1) : start[..random.Next(start.Length)] + Text(random.Next(3));
            var due = model.Where(one => string.CompareOrdinal(one, start) >= 0 && (end == "" || string.CompareOrdinal(one, end) < 0));
            if (end == "" && index % 50 != 0) continue;
            KeysOf(stores[1], start, end).ShouldBe(due, $"from '{start}' to '{end}'");
        }

        string Text(int length) => string.Concat(Enumerable.Range(0, length).Select(_ => "/:0;a"[random.Next(5)]));
    }

    [Test]
    public void A_listing_without_a_match_reads_no_block()
    {
        using var sim = new SimEngine(1, options: SimEngine.SmallOptions with { TableRecords = 10_000, MemTableBytes = 1 << 20 });
        var store = sim.Engine.CreatePartition(new PartitionId(1), []);
        for (var user = 1UL; user <= 1_000; user++) store.Put(user, $"user/{2 * user}/name", "v");
        sim.Engine.RequestFlush();
        sim.Scheduler.RunUntilIdle();
        KeysOf(store, "user/2/", "user/20").ShouldBe(["user/2/name"]);
        var before = sim.Engine.ReadStatistics().CacheBytes;
        foreach (var user in (int[])[301, 501, 701, 901]) KeysOf(store, $"user/{user}/", $"user/{user}0").ShouldBeEmpty();
        sim.Engine.ReadStatistics().CacheBytes.ShouldBe(before);
    }

    [Test]
    public void A_listing_reports_a_corrupt_filter_and_does_without_it()
    {
        var disk = new SimDisk(1);
        using (var first = new SimEngine(1, disk))
        {
            first.Engine.CreatePartition(new PartitionId(1), []).Put(1, "user/2/name", "v");
            first.Engine.FlushAll();
        }

        var path = $"{SimEngine.Directory}/{disk.List(SimEngine.Directory).Single(name => name.EndsWith(".sst", StringComparison.Ordinal))}";
        var footer = disk.Content(path)[^TableFormat.FooterBytes..];
        disk.FlipBit(path, offset: BitConverter.ToInt64(footer), bit: 0);
        using var sim = new SimEngine(1, disk);

        KeysOf(sim.Engine.Find(new PartitionId(1))!, "user/2/", "user/20").ShouldBe(["user/2/name"]);
        sim.Listener.Corruptions.ShouldHaveSingleItem().Error.Path.ShouldBe(path);
    }

    [Test]
    public void A_table_with_many_directories_for_each_key_keeps_only_the_upper_ones()
    {
        var (prefixes, head) = (new KeyPrefixes(), StorageKey.Prefix(new PartitionId(1), default, StorageKey.UserSpace));
        for (var n = 10_000; n < 20_000; n++) prefixes.Add([.. head, .. Records.Key($"a/{n}/b/c/d/e")]);
        (prefixes.Depth, prefixes.Hashes.Count()).ShouldBe((3, 20_001));
    }

    [TestCaseSource(typeof(Release), nameof(Release.Compatible))]
    public void A_prefix_is_found_in_the_tables_of_a_release(string commit)
    {
        using var sim = SimEngine.OfRelease(commit);
        var all = sim.Engine.Partitions.SelectMany(store => KeysOf(store, "", "")).Where(key => key.StartsWith("tables/", StringComparison.Ordinal)).ToList();
        all.Count.ShouldBeGreaterThan(5);
        sim.Engine.Partitions.SelectMany(store => KeysOf(store, "tables/", "tables0")).ShouldBe(all);

        foreach (var store in sim.Engine.Partitions)
            for (var n = 0; n < 1_200; n++) KeysOf(store, $"none{n}/", $"none{n}0");
        sim.Scheduler.RunUntilIdle();
        sim.Engine.Partitions.ShouldAllBe(store => PrefixIndexTests.Excludes(store, "none/"));
        sim.Engine.Partitions.SelectMany(store => KeysOf(store, "tables/", "tables0")).ShouldBe(all, "with the prefix index");
    }

    private static List<string> KeysOf(PartitionStore store, string start, string end)
    {
        using var scan = store.OpenScan(Records.Key(start), Records.Key(end), includeOverlay: true, nowMs: 0);
        var keys = new List<string>();
        while (scan.MoveNext())
            if (!scan.Info.IsTombstone) keys.Add(System.Text.Encoding.UTF8.GetString(scan.Key));
        return keys;
    }
}
