using KvStore.Bench.Load;
using KvStore.Core.Primitives;

namespace KvStore.Bench.Workloads;

/// <summary>One client of a workload, with the state that it keeps between its operations. A wrong answer is a <see cref="LoadFailedException"/>.</summary>
internal sealed class Caller(IStoreClient store, int number, CancellationToken cancellation)
{
    private const int BatchKeys = 1_000;
    private const int BatchBytes = 1 << 20;

    public IStoreClient Store => store;

    public int Number => number;

    public Prng Random { get; } = new((ulong)number + 1);

    /// <summary>How many new keys it has written.</summary>
    public int Inserted { get; set; }

    public static void Expect(long keys, long expected)
    {
        if (keys != expected)
            throw new LoadFailedException($"a read found {keys} keys instead of {expected}");
    }

    /// <summary>A uniformly random number below <paramref name="count"/>.</summary>
    public int Pick(int count) => (int)(Random.NextUInt64() % (ulong)count);

    public async Task GetAsync(string key) => Expect(await store.GetAsync(key) ? 1 : 0, 1);

    /// <summary>Inserts <paramref name="count"/> keys in batches, and calls <paramref name="afterBatch"/> with the keys of each.</summary>
    public Task FillAsync(int count, Func<int, string> keyOf, ReadOnlyMemory<byte> value, Func<string[], Task>? afterBatch = null)
    {
        int size = Math.Clamp(BatchBytes / value.Length, 1, BatchKeys);
        return LoadGenerator.FillAsync((count + size - 1) / size, loops: 4, async (_, batch) =>
        {
            string[] keys = [.. Enumerable.Range(batch * size, Math.Min(size, count - (batch * size))).Select(keyOf)];
            await store.FillAsync(keys, value);
            await (afterBatch?.Invoke(keys) ?? Task.CompletedTask);
        }, cancellation);
    }

    /// <summary>Appends a job to a queue, reads the queue's first job, and deletes that.</summary>
    public async Task RunJobAsync(string queue, ReadOnlyMemory<byte> job)
    {
        await store.InsertAsync($"{queue}job-{Inserted++:D10}", job);
        await store.DeleteAsync((await store.ListAsync(queue, limit: 1)).First ?? throw new LoadFailedException("a queue has lost its job"));
    }
}
