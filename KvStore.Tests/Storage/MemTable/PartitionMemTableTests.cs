using System.Text;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.MemTable;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.MemTable;

/// <summary>The memtable finds keys by their hash, and sorts them only when a scan needs the order.</summary>
internal sealed unsafe class PartitionMemTableTests
{
    private readonly ChunkPool _pool = new(1 << 20, poison: true);

    [OneTimeTearDown]
    public void Free() => _pool.Dispose();

    /// <summary>Readers extend the filter of prefixes, and replace it when it is full.</summary>
    [Test]
    public void Concurrent_listings_find_each_new_directory()
    {
        var table = new PartitionMemTable(_pool, default);
        var (written, missed) = (0, 0);
        using var turn = new Barrier(3, _ =>
        {
            for (var i = 0; i < 200; i++) table.Put(new LogIndex((ulong)++written), Records.Key($"a/{written}/b"), [], Records.Info(1));
        });
        Thread[] readers = [.. Enumerable.Range(0, 3).Select(_ => new Thread(List))];
        foreach (var reader in readers) reader.Start();
        foreach (var reader in readers) reader.Join();
        (written, missed).ShouldBe((20_000, 0));
        table.Release();

        void List()
        {
            for (var round = 0; round < 100; round++)
            {
                turn.SignalAndWait();
                var directory = $"a/{written - 199}";
                if (!table.HasKeyIn(StorageKey.UserSpace, Records.Key($"{directory}/"), Records.Key($"{directory}0")))
                    Interlocked.Increment(ref missed);
            }
        }
    }

    [Test]
    public void Each_version_of_a_key_is_found_at_its_index([Range(1, 20)] int seed)
    {
        var random = new Prng((ulong)seed);
        var table = new PartitionMemTable(_pool, default);
        var model = new Dictionary<string, List<(ulong Index, string Value)>>();
        for (ulong index = 1; index <= 500; index++)
        {
            var key = $"{random.Next(40)}";
            var value = $"{random.Next(1000)}";
            table.Put(new LogIndex(index), Records.Key(key), Records.Key(value), Records.Info(index));
            if (!model.TryGetValue(key, out var versions)) model[key] = versions = [];
            versions.Add((index, value));
        }

        for (var probe = 0; probe < 500; probe++)
        {
            var key = $"{random.Next(45)}";
            var at = (ulong)random.Next(520);
            var expected = model.GetValueOrDefault(key)?.LastOrDefault(version => version.Index <= at) ?? default;
            var record = table.Find(Records.Key(key), new LogIndex(at));
            (record == null ? 0ul : record->Index).ShouldBe(expected.Index);
            if (record == null) continue;
            MemRecord.Value(record).SequenceEqual(Records.Key(expected.Value)).ShouldBeTrue();
            MemRecord.Info(record).ShouldBe(Records.Info(expected.Index));
        }

        table.Release();
        _pool.UsedBytes.ShouldBe(0);
    }

    [Test]
    public void A_cursor_shows_the_newest_record_of_each_key_within_its_bounds()
    {
        var table = new PartitionMemTable(_pool, default);
        string[] keys = ["a", "a", "b", "a", "c", "b", "d"];
        for (var i = 0; i < keys.Length; i++)
            table.Put(new LogIndex((ulong)i + 1), Records.Key(keys[i]), [], Records.Info((ulong)i + 1));
        Walk(table, 0, 7).ShouldBe("a4 b6 c5 d7");
        Walk(table, 0, 5).ShouldBe("a4 b3 c5");
        Walk(table, 0, 3).ShouldBe("a2 b3");
        Walk(table, 4, 6).ShouldBe("b6 c5");
        Walk(table, 7, 9).ShouldBe("");
        table.Release();
    }

    /// <summary>Scans come between the writes, so that keys are sorted bit by bit.</summary>
    [Test]
    public void Cursors_show_the_state_at_each_index_in_order([Range(1, 20)] int seed)
    {
        var random = new Prng((ulong)seed);
        var table = new PartitionMemTable(_pool, default);
        var states = new List<SortedDictionary<string, ulong>> { new(StringComparer.Ordinal) };
        for (ulong index = 1; index <= 1000; index++)
        {
            var key = AwkwardKey(random);
            table.Put(new LogIndex(index), key, [], Records.Info(index));
            states.Add(new(states[^1], StringComparer.Ordinal) { [Encoding.Latin1.GetString(key)] = index });
            if (!random.Chance(1, 10)) continue;
            var start = AwkwardKey(random);
            var (after, through) = (random.Next((int)index), random.Next((int)index + 1));
            using var cursor = CursorAt(table, start, (ulong)after, (ulong)through);
            foreach (var (expected, writer) in states[through])
            {
                if (writer <= (ulong)after || string.CompareOrdinal(expected, Encoding.Latin1.GetString(start)) < 0) continue;
                Encoding.Latin1.GetString(StorageKey.UserKeyOf(cursor.Key)).ShouldBe(expected);
                cursor.Index.ShouldBe(new LogIndex(writer));
                cursor.Next();
            }

            cursor.IsValid.ShouldBeFalse();
        }

        table.Release();
    }

    [Test]
    public void Nothing_is_taken_before_the_first_record_and_little_for_it()
    {
        var table = new PartitionMemTable(_pool, default);
        table.Bytes.ShouldBe(0);
        table.Put(new LogIndex(1), "a"u8, "b"u8, Records.Info(1));
        table.Bytes.ShouldBe(4096);
        table.Release();
    }

    [Test]
    public void Counted_bytes_are_close_to_what_was_put_in()
    {
        var table = new PartitionMemTable(_pool, default);
        var value = new byte[256];
        for (ulong index = 1; index <= 10_000; index++) table.Put(new LogIndex(index), Records.Key($"key{index:D13}"), value, Records.Info(index));
        ((double)table.Bytes / (10_000 * 272)).ShouldBeInRange(1.0, 1.35);
        _pool.UsedBytes.ShouldBe(table.Bytes);
        table.Release();
    }

    /// <summary>
    /// All slots together take 2 MiB in the end. Keys move to new slots, so the memory that an insert takes shows how many it can have moved.
    /// </summary>
    [Test]
    public void No_insert_moves_more_than_a_small_part_of_the_keys()
    {
        var table = new PartitionMemTable(_pool, default);
        var keys = Enumerable.Range(0, 100_000).Select(key => Records.Key($"{key}")).ToArray();
        var most = 0L;
        foreach (var key in keys)
        {
            var before = table.Bytes;
            table.Put(new LogIndex(1), key, [], Records.Info(1));
            most = Math.Max(most, table.Bytes - before);
        }

        most.ShouldBeLessThanOrEqualTo(ChunkPool.LargestChunk);
        keys.All(key => table.Find(key, new LogIndex(1)) != null).ShouldBeTrue();
        table.Release();
    }

    [Test]
    public void Readers_that_come_together_share_one_sort()
    {
        var table = new PartitionMemTable(_pool, default);
        for (var key = 0; key < 50_000; key++) table.Put(new LogIndex(1), Records.Key($"{key}"), [], Records.Info(1));
        using var start = new Barrier(4);
        var sorted = new SortedKeys[start.ParticipantCount];
        var readers = Enumerable.Range(0, sorted.Length).Select(reader => new Thread(() =>
        {
            start.SignalAndWait();
            sorted[reader] = table.Sort(StorageKey.UserSpace);
        })).ToList();
        readers.ForEach(reader => reader.Start());
        readers.ForEach(reader => reader.Join());
        sorted.Distinct().Count().ShouldBe(1);
        table.Release();
    }

    [Test]
    public void Freed_chunks_are_used_again_up_to_the_bound()
    {
        using var pool = new ChunkPool(8192, poison: false);
        var chunks = Enumerable.Range(0, 3).Select(_ => (nint)pool.Rent(4096)).ToList();
        foreach (var chunk in chunks) pool.Return((byte*)chunk, 4096);
        pool.FreeBytes.ShouldBe(8192);
        pool.UsedBytes.ShouldBe(0);
        chunks.ShouldContain((nint)pool.Rent(4096));
        pool.FreeBytes.ShouldBe(4096);
    }

    private static string Walk(PartitionMemTable table, ulong after, ulong through)
    {
        var seen = new List<string>();
        using var cursor = CursorAt(table, [], after, through);
        for (; cursor.IsValid; cursor.Next()) seen.Add($"{(char)cursor.Key[^1]}{cursor.Index}");
        return string.Join(' ', seen);
    }

    private static MemTableCursor CursorAt(PartitionMemTable table, byte[] start, ulong after, ulong through)
    {
        var prefix = StorageKey.Prefix(new PartitionId(1), new Generation(1), StorageKey.UserSpace);
        var cursor = new MemTableCursor(table, prefix, new LogIndex(after), new LogIndex(through));
        cursor.Seek([.. prefix, .. start]);
        return cursor;
    }

    /// <summary>It may begin another one, have zeros at its end, and be like others for long.</summary>
    private static byte[] AwkwardKey(Prng random)
    {
        var end = new byte[random.Next(1, 12)];
        for (var i = 0; i < end.Length; i++) end[i] = (byte)(random.Next(3) - 1);
        return random.Chance(1, 2) ? end : [.. "as many others begin"u8, .. end];
    }
}
