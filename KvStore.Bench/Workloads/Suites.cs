using System.Text;
using KvStore.Bench.Engine;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Kvd;

namespace KvStore.Bench.Workloads;

/// <summary>Workloads that share their data. Those that leave work behind in a store come last.</summary>
/// <param name="Peers">The stores to compare with.</param>
/// <param name="Fill">Writes the data, through a client of the first workload.</param>
internal sealed record Suite(string[] Peers, Func<Caller, Task> Fill, Workload[] Workloads);

/// <summary>The table of all workloads. `divisor` scales the amounts of data down for a quick run.</summary>
internal static class Suites
{
    private static readonly string[] BothPeers = ["etcd", "redis"];

    public static ReadOnlyMemory<byte> Value { get; } = Letters(256);

    /// <summary>A value that does not compress.</summary>
    public static ReadOnlyMemory<byte> Letters(int bytes) => new KeySpace(0, bytes).Value;

    public static Suite Listings(int divisor)
    {
        int keys = 1_000_000 / divisor;
        return new(BothPeers, caller => caller.FillAsync(keys, Item, Letters(100)),
        [
            new("list 0 keys", caller => ListAsync(caller, Item(caller.Pick(keys))[..^3] + "none/", 0)),
            new("list 10 keys", caller => ListAsync(caller, Item(caller.Pick(keys))[..^1], 10)) { Goal = ("etcd", 2.5) },
            new("list 100 keys", caller => ListAsync(caller, Item(caller.Pick(keys))[..^3], 100)),
            new("list 1,000 keys", caller => ListAsync(caller, Item(caller.Pick(keys))[..^5], 1_000)),
            new("multi-get of 100 keys", async caller =>
                Caller.Expect(await caller.Store.GetManyAsync([.. Enumerable.Range(0, 100).Select(_ => Item(caller.Pick(keys)))]), 100)),
            new("start a watch of 10 keys", async caller => Caller.Expect(await caller.Store.StartWatchAsync(Item(caller.Pick(keys))[..^1]), 10))
            {
                Without = "redis",
                Goal = (KvdCluster.BaselineName, 0.5),
            },
        ]);
    }

    /// <summary>The core workloads of Cooper et al., "Benchmarking Cloud Serving Systems with YCSB", SoCC 2010. A record is one value.</summary>
    public static Suite Ycsb(int divisor)
    {
        const int Clients = 16;
        int records = 100_000 / divisor;
        (ZipfKeys popular, ZipfKeys recent, ReadOnlyMemory<byte> record) = (new(records, 0.99), new(records / Clients, 0.99), Letters(1_000));
        return new(BothPeers, caller => caller.FillAsync(records, number => Key(number), record),
        [
            Mix("YCSB A: 50 % updates", 50, UpdateAsync, ReadAsync),
            Mix("YCSB B: 5 % updates", 5, UpdateAsync, ReadAsync),
            Mix("YCSB C: only gets", 0, UpdateAsync, ReadAsync),
            Mix("YCSB D: gets of recent inserts", 5,
                caller => caller.Store.InsertAsync(Own(caller, ++caller.Inserted), record),
                caller => caller.GetAsync(Own(caller, caller.Inserted - recent.Next(caller.Random)))),
            Mix("YCSB E: scans of up to 100 keys", 5,
                caller => caller.Store.InsertAsync(Key((long)caller.Random.NextUInt64()), record),
                caller => caller.Store.ListAsync("user", 1 + caller.Pick(100), Popular(caller))),
            Mix("YCSB F: 50 % read-modify-writes", 50, ModifyAsync, ReadAsync),
        ]);

        static Workload Mix(string name, int writePercent, Func<Caller, Task> write, Func<Caller, Task> read) =>
            new(name, caller => caller.Pick(100) < writePercent ? write(caller) : read(caller)) { Clients = Clients };

        // Scrambled, so that popular records are not neighbours.
        static string Key(long number) => $"user{(ulong)number * 0x9E3779B97F4A7C15:x16}";

        // Each client owns every sixteenth record, so it never reads an insert that is still in flight. Its insert 0 is its last record of the fill.
        string Own(Caller caller, long insert) => Key((((records / Clients) - 1 + insert) * Clients) + caller.Number);

        string Popular(Caller caller) => Key(popular.Next(caller.Random));

        Task ReadAsync(Caller caller) => caller.GetAsync(Popular(caller));

        Task UpdateAsync(Caller caller) => caller.Store.PutAsync(Popular(caller), record);

        async Task ModifyAsync(Caller caller)
        {
            string key = Popular(caller);
            await caller.GetAsync(key);
            await caller.Store.PutAsync(key, record);
        }
    }

    /// <summary>There are 8 MiB of each kind of value, so all stores serve them from memory.</summary>
    public static Suite Values()
    {
        var random = new Random(1);
        IEnumerable<string> orders = Enumerable.Range(0, 1_000).Select(id =>
            $$"""{"id":{{id}},"customer":"{{random.Next():x8}}","status":"shipped","total":{{random.Next(100_000)}},"currency":"EUR"}""");
        Dictionary<string, ReadOnlyMemory<byte>> values = new()
        {
            ["4 KiB"] = Letters(4 << 10),
            ["64 KiB"] = Letters(64 << 10),
            ["1 MiB"] = Letters(1 << 20),
            ["64 KiB of JSON"] = Encoding.ASCII.GetBytes($"[{string.Join(',', orders)}]").AsMemory(0, 64 << 10),
        };
        return new(BothPeers, caller => Task.WhenAll(values.Keys.Select(kind => caller.FillAsync(Count(kind), number => $"{kind}/{number}", values[kind]))),
        [
            .. values.Keys.Take(3).Select(Get),
            Get("64 KiB of JSON") with { Options = new() { Endpoints = [] }, Goal = ("redis", 2) },
            Get("64 KiB of JSON") with { Name = "get 64 KiB of JSON with LZ4", Options = new() { Endpoints = [], Compression = true } },
            .. values.Keys.Take(3).Select(kind => new Workload($"put {kind}", caller => caller.Store.PutAsync(Key(caller, kind), values[kind]))),
        ]);

        int Count(string kind) => (8 << 20) / values[kind].Length;

        string Key(Caller caller, string kind) => $"{kind}/{caller.Pick(Count(kind))}";

        Workload Get(string kind) => new($"get {kind}", caller => caller.GetAsync(Key(caller, kind)));
    }

    public static Suite Patterns()
    {
        const int Keys = 10_000;
        return new(BothPeers, static caller => caller.FillAsync(Keys, Item, Value),
        [
            Pipelined("pipelined get", static caller => caller.GetAsync(Item(caller.Pick(Keys)))),

            // WAIT would block the other clients of the connection.
            Pipelined("pipelined strong put", static caller => caller.Store.PutAsync(Item(caller.Pick(Keys)), Value)) with { Without = "redis" },
            Pipelined("pipelined fast put", static caller => caller.Store.FastPutAsync(Item(caller.Pick(Keys)), Value)) with { Without = "etcd" },
            new("increment of one counter", static caller => caller.Store.IncrementAsync("counter")) { Without = "etcd" },
            new("contended compare-and-set", ReplaceAsync),
            new("job in a queue with a hash tag", static caller => caller.RunJobAsync($"{{queue-{caller.Number}}}/", Value)),
            new("job in a queue without a hash tag", static caller => caller.RunJobAsync($"queue-{caller.Number}/", Value)),
            new("put with a TTL", static caller => caller.Store.PutAsync($"login/{caller.Random.NextUInt64():x16}", Value, TimeSpan.FromMinutes(10))),
        ]);

        static Workload Pipelined(string name, Func<Caller, Task> operation) => new(name, operation) { Clients = 256, IsPipelined = true };

        // Each value is unique, because Redis has only the value to compare.
        static async Task ReplaceAsync(Caller caller)
        {
            byte[] value = BitConverter.GetBytes(caller.Random.NextUInt64());
            for (bool isSet = false; !isSet;)
                isSet = await caller.Store.CompareAndSetAsync(Item(0), value);
        }
    }

    public static Suite Listener(int divisor)
    {
        int keys = 100_000 / divisor;
        Workload count = Call($"listener: count of {keys:N0} keys", 8, async caller =>
            Caller.Expect(await ((EtcdStoreClient)caller.Store).CountAsync("item/"), keys));
        Workload small = Call("latency of an idle range", 1, caller => ListAsync(caller, Item(caller.Pick(keys))[..^1], 10)) with { IsLatency = true };
        return new(["etcd"], caller => caller.FillAsync(keys, Item, Letters(100)),
        [
            count,
            Call($"listener: first 10 of {keys:N0} keys", 8, static async caller => Caller.Expect((await caller.Store.ListAsync("item/", 10)).Count, 10)),
            small with { Variants = [small with { Name = "latency of a range beside eight counts", Background = count, Goal = ("kvd", 2) }] },
        ]);

        static Workload Call(string name, int clients, Func<Caller, Task> operation) => new(name, operation) { Clients = clients, UsesListener = true };
    }

    public static Suite Deletions(int divisor)
    {
        int[] ages = [300_000 / divisor, 3_000_000 / divisor];
        Workload[] aged = [.. ages.Select(static age => Job($"job after {age:N0} deletions", age) with { Goal = ("kvd", 1.5) })];
        return new([], FillAsync, [Job("job in a new queue", 0) with { Variants = aged }]);

        static Workload Job(string name, int age) => new(name, caller => caller.RunJobAsync($"{{queue-{age}}}/", Value)) { Clients = 1 };

        // The deleted keys sort before those of the jobs.
        async Task FillAsync(Caller caller)
        {
            foreach (int age in ages)
                await caller.FillAsync(age, number => $"{{queue-{age}}}/done-{number:D10}", Value[..16], ((KvdStoreClient)caller.Store).DeleteManyAsync);
        }
    }

    /// <summary>Three tags have few partitions, like one tag, but three primaries, like all partitions. So they tell these two costs apart.</summary>
    public static Suite Partitions()
    {
        const int Keys = 20_000;
        return new([], static caller => Task.WhenAll(((int[])[0, 1, 3]).Select(tags => caller.FillAsync(Keys, number => Key(caller, tags, number), Value))),
        [
            Puts("strong put", static (store, key) => store.PutAsync(key, Value)),
            Puts("fast put", static (store, key) => store.FastPutAsync(key, Value)),
        ]);

        static string Key(Caller caller, int tags, int number) =>
            $"{(tags == 0 ? "all" : ((KvdStoreClient)caller.Store).TagOfEachPrimary[number % tags])}-{tags}-{number:D10}";

        static Workload Puts(string name, Func<IStoreClient, string, Task> put)
        {
            return Under(0, "in all partitions") with { Goal = (KvdCluster.BaselineName, 0.8), Variants = [Under(1, "in one tag"), Under(3, "in three tags")] };

            Workload Under(int tags, string where) =>
                new($"{name} {where}", caller => put(caller.Store, Key(caller, tags, caller.Pick(Keys)))) { Clients = 64 };
        }
    }

    /// <summary>`item/012/3/4/5`: the directories of a key have 10, 100 and 1,000 keys.</summary>
    private static string Item(int number) => $"item/{number / 1_000:D3}/{number / 100 % 10}/{number / 10 % 10}/{number % 10}";

    private static async Task ListAsync(Caller caller, string prefix, int expected) =>
        Caller.Expect((await caller.Store.ListAsync(prefix, limit: 10_000)).Count, expected);
}
