using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>
/// Real threads on a real disk: readers against freeze, flush, compaction, overlay rotation, snapshot installation and drops. Freed arenas and
/// blocks are overwritten, so that a reader of freed memory reads a value that cannot be right.
/// </summary>
[NonParallelizable]
[Slow]
internal sealed class EngineStressTests
{
    private const int Keys = 400;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly long DurationMs = long.TryParse(Environment.GetEnvironmentVariable("KVD_STRESS_MS"), out var ms) ? ms : 3_000;

    private string _directory = "";

    [SetUp]
    public void CreateDirectory() => _directory = System.IO.Directory.CreateTempSubdirectory("kvd-stress-").FullName;

    [TearDown]
    public void DeleteDirectory() => System.IO.Directory.Delete(_directory, recursive: true);

    [Test]
    public void Readers_see_only_states_that_existed() => Run(SimEngine.SmallOptions, engine =>
    {
        var stores = Enumerable.Range(0, 3).Select(id => engine.CreatePartition(new PartitionId((ushort)id), "c"u8)).ToArray();
        var readers = Enumerable.Range(10, 3).Select(seed => new Prng((ulong)seed))
            .Select(random => (Action)(() => ReadOnce(stores[random.Next(stores.Length)], random)));
        return [new Writer(engine, stores, new Prng(1)).WriteEntry, .. readers];
    });

    /// <summary>With few keys, there are many records of each. Many keys make memtables grow.</summary>
    [Test]
    public void Readers_see_the_whole_state_at_their_index([Values(40, 5_000)] int keys) =>
        Run(SimEngine.SmallOptions with { MemTableBytes = 1 << 20, TableBytes = 1 << 20, TableRecords = 10_000 }, engine =>
        {
            var rounds = new WriteRounds(engine, engine.CreatePartition(new PartitionId(1), "c"u8), keys);
            var (gets, scans) = (new Prng(1), new Prng(2));
            return [rounds.WriteEntry, () => rounds.CheckGet(gets), () => rounds.CheckScan(scans)];
        });

    /// <summary>The directories fill the column of the prefix index again and again, so it is built while entries are applied.</summary>
    [Test]
    public void Listings_find_a_key_of_each_new_directory() => Run(SimEngine.SmallOptions, engine =>
    {
        var store = engine.CreatePartition(new PartitionId(1), "c"u8);
        var written = 0;
        return [Write, List, List];

        void Write()
        {
            for (var wait = new SpinWait(); engine.Pressure == WritePressure.Stall;) wait.SpinOnce();
            var index = store.Applied.Index.Value + 1;
            if (written % 2 == 0) store.SetGcHorizon(store.Applied.Index);
            store.Delete(new LogIndex(index), Records.Key($"{written - 100}/key"), Records.Info(index));
            store.Put(index, $"{written + 1}/key", "v");
            Interlocked.Increment(ref written);
        }

        void List()
        {
            var newest = Volatile.Read(ref written);
            var isFound = !PrefixIndexTests.Excludes(store, $"{newest}/") && PrefixIndexTests.List(store, $"{newest}/").Count == 1;
            if (newest > 0 && Volatile.Read(ref written) < newest + 100) isFound.ShouldBeTrue($"directory {newest}");
            PrefixIndexTests.List(store, $"none-{newest}/").ShouldBeEmpty();
        }
    });

    /// <summary>Repeats each of the actions on a thread of its own until enough has happened.</summary>
    private void Run(StorageOptions options, Func<StorageEngine, Action[]> actions)
    {
        var fatal = new List<Exception>();
        var scheduler = new ThreadPoolScheduler(e =>
        {
            lock (fatal) fatal.Add(e);
        });
        var listener = new RecordingListener();
        using var engine = StorageEngine.Open(new OsFileSystem(), _directory, options, scheduler, new SystemClock(), listener);
        using var stop = new CancellationTokenSource();
        var threads = actions(engine).Select(action => new Thread(() =>
        {
            try
            {
                while (!stop.IsCancellationRequested) action();
            }
            catch (Exception e)
            {
                lock (fatal) fatal.Add(e);
            }
        })).ToList();
        foreach (var thread in threads) thread.Start();
        var until = Environment.TickCount64 + DurationMs;
        // On a busy machine the time may pass before much has happened, and then nothing was tested.
        Eventually.Holds(() => (Environment.TickCount64 >= until && HasWorked(engine.ReadStatistics())) || fatal.Count > 0,
            TimeSpan.FromMilliseconds(DurationMs) + Timeout);
        stop.Cancel();
        foreach (var thread in threads) thread.Join();
        fatal.ShouldBeEmpty();
        listener.Failures.ShouldBeEmpty();
        listener.Corruptions.ShouldBeEmpty();
        var statistics = engine.ReadStatistics();
        TestContext.Out.WriteLine(
            $"{engine.Partitions.Sum(store => (long)store.Applied.Index.Value)} entries, {statistics.Flushes} flushes, {statistics.Compactions} compactions");
        HasWorked(statistics).ShouldBeTrue();
    }

    private static bool HasWorked(StorageStatistics statistics) => statistics is { Flushes: > 3, Compactions: > 1 };

    /// <summary>
    /// Every entry writes the same number to a pair of keys; every key's number only grows. So a view in which the two of a pair differ, or
    /// a number that goes back, is a state that never existed.
    /// </summary>
    private sealed class Writer(StorageEngine engine, PartitionStore[] stores, Prng random)
    {
        private readonly ulong[] _indexes = new ulong[stores.Length];
        private readonly byte[] _value = new byte[4096];

        public void WriteEntry()
        {
            for (var wait = new SpinWait(); engine.Pressure == WritePressure.Stall;) wait.SpinOnce();
            var at = random.Next(stores.Length);
            var store = stores[at];
            var index = new LogIndex(++_indexes[at]);
            var pair = random.Next(Keys);
            var value = _value.AsSpan(0, random.Next(16, random.Chance(1, 50) ? 4096 : 100));
            value.Fill((byte)index.Value);
            BitConverter.TryWriteBytes(value, index.Value);
            if (random.Chance(1, 2))
            {
                store.Overlay.Put(index, KeyOf(pair, 0), value, Records.Info(index.Value));
                store.Overlay.Put(index, KeyOf(pair, 1), value, Records.Info(index.Value));
                store.Overlay.Publish(index);
            }

            store.Put(index, KeyOf(pair, 0), value, Records.Info(index.Value));
            store.Put(index, KeyOf(pair, 1), value, Records.Info(index.Value));
            store.Publish(Records.State(index.Value));
            if (random.Chance(1, 20_000)) store.Overlay.Truncate(index.Next);
        }
    }

    /// <summary>
    /// Entry after entry writes the next key, in an order that is not that of the keys, and then all again. So the state at each index is known.
    /// </summary>
    private sealed class WriteRounds(StorageEngine engine, PartitionStore store, int count)
    {
        /// <summary>A prime, so that each key comes once in a round.</summary>
        private const int Stride = 7919;

        private readonly byte[][] _keys = [.. Enumerable.Range(0, count).Select(key => Records.Key($"key{key:D4}"))];
        private readonly int[] _places = PlacesOf(count);
        private ulong _index;

        public void WriteEntry()
        {
            for (var wait = new SpinWait(); engine.Pressure == WritePressure.Stall;) wait.SpinOnce();
            var place = (int)(_index++ % (ulong)count);
            Span<byte> value = stackalloc byte[20 + (place % 50)];
            value.Fill((byte)_index);
            BitConverter.TryWriteBytes(value, _index);
            store.Put(new LogIndex(_index), _keys[place * Stride % count], value, Records.Info(_index));
            store.Publish(Records.State(_index));
        }

        public void CheckGet(Prng random)
        {
            using var view = store.Pin();
            var key = random.Next(count);
            var found = view.TryGet(_keys[key], false, out var info, out var value) ? Check(info, value) : 0;
            if (found != WriterOf(key, view.ReadIndex.Value)) Fail(key, view, found);
        }

        public void CheckScan(Prng random)
        {
            using var view = store.Pin();
            var first = random.Next(count);
            var records = view.Scan(_keys[first], [], false);
            for (var key = first; key < count; key++)
            {
                if (WriterOf(key, view.ReadIndex.Value) is var writer && writer == 0) continue;
                var found = records.MoveNext() && records.Key.SequenceEqual(_keys[key]) ? Check(records.Info, records.Value) : 0;
                if (found != writer) Fail(key, view, found);
            }

            records.MoveNext().ShouldBeFalse();
        }

        /// <summary>The last entry through an index that wrote a key; 0 if none did.</summary>
        private ulong WriterOf(int key, ulong index)
        {
            var first = (ulong)_places[key] + 1;
            return index < first ? 0 : index - ((index - first) % (ulong)count);
        }

        private void Fail(int key, in ReadView view, ulong found) =>
            throw new InvalidOperationException($"key {key} at {view.ReadIndex}: entry {found} instead of {WriterOf(key, view.ReadIndex.Value)}");

        private static int[] PlacesOf(int count)
        {
            var places = new int[count];
            for (var place = 0; place < count; place++) places[place * Stride % count] = place;
            return places;
        }
    }

    private static byte[] KeyOf(int pair, int side) => Records.Key($"pair{pair:D4}/{side}");

    private static void ReadOnce(PartitionStore store, Prng random)
    {
        using var view = store.Pin();
        if (random.Chance(1, 100))
        {
            Scan(view, random.Chance(1, 2));
            return;
        }

        var overlay = random.Chance(1, 2);
        var pair = random.Next(Keys);
        var first = Read(view, pair, 0, overlay);
        var second = Read(view, pair, 1, overlay);
        second.ShouldBe(first, $"pair {pair} at {view.ReadIndex}");
        if (!overlay) first.ShouldBeLessThanOrEqualTo(view.ReadIndex.Value);
    }

    private static ulong Read(in ReadView view, int pair, int side, bool overlay)
    {
        if (!view.TryGet(KeyOf(pair, side), overlay, out var info, out var value)) return 0;
        return Check(info, value);
    }

    private static void Scan(in ReadView view, bool overlay)
    {
        ulong last = 0;
        var count = 0;
        for (var records = view.Scan([], [], overlay); records.MoveNext(); count++)
        {
            var number = Check(records.Info, records.Value);
            if (count % 2 == 1) number.ShouldBe(last);
            last = number;
        }

        (count % 2).ShouldBe(0);
    }

    private static ulong Check(in RecordInfo info, ReadOnlySpan<byte> value)
    {
        var number = BitConverter.ToUInt64(value);
        info.Revision.Version.Index.Value.ShouldBe(number);
        value[8..].ContainsAnyExcept((byte)number).ShouldBeFalse("a value of another record, or freed memory");
        return number;
    }
}
