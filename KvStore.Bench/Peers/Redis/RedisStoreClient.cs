using KvStore.Bench.Workloads;
using StackExchange.Redis;

namespace KvStore.Bench.Peers.Redis;

/// <summary>One connection to the primary. `WAIT 1` follows each write. Redis has no order of keys, so listings use a sorted set of them, and `MGET`.</summary>
internal sealed class RedisStoreClient(ConnectionMultiplexer connection) : IStoreClient
{
    private const string Index = "index";
    private const string SetIfEqual = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('SET', KEYS[1], ARGV[2])";

    private readonly IDatabase _keys = connection.GetDatabase();

    public static async Task<RedisStoreClient> ConnectAsync(string primary) =>
        new(await ConnectionMultiplexer.ConnectAsync($"{primary},connectTimeout=30000,asyncTimeout=30000,configChannel=,tiebreaker="));

    public Task FillAsync(string[] keys, ReadOnlyMemory<byte> value) => WriteAsync(batch => Task.WhenAll(
        batch.StringSetAsync([.. keys.Select(key => new KeyValuePair<RedisKey, RedisValue>(key, value))]),
        batch.SortedSetAddAsync(Index, [.. keys.Select(static key => new SortedSetEntry(key, 0))])));

    public Task InsertAsync(string key, ReadOnlyMemory<byte> value) => FillAsync([key], value);

    public Task PutAsync(string key, ReadOnlyMemory<byte> value, TimeSpan? ttl) => WriteAsync(batch => batch.StringSetAsync(key, value, ttl, When.Always));

    public Task FastPutAsync(string key, ReadOnlyMemory<byte> value) => _keys.StringSetAsync(key, value);

    public Task DeleteAsync(string key) => WriteAsync(batch => Task.WhenAll(batch.KeyDeleteAsync(key), batch.SortedSetRemoveAsync(Index, key)));

    public async Task<bool> GetAsync(string key) => !(await _keys.StringGetAsync(key)).IsNull;

    public async Task<int> GetManyAsync(string[] keys) =>
        (await _keys.StringGetAsync([.. keys.Select(static key => (RedisKey)key)])).Count(static value => !value.IsNull);

    public async Task<(int Count, string? First)> ListAsync(string prefix, int limit, string? start)
    {
        RedisValue[] found = await _keys.SortedSetRangeByValueAsync(Index, start ?? prefix, prefix + char.MaxValue, Exclude.None, Order.Ascending, 0, limit);
        return found is [] ? default : (await GetManyAsync([.. found.Select(static key => key.ToString())]), found[0]);
    }

    public Task IncrementAsync(string key) => WriteAsync(batch => batch.StringIncrementAsync(key));

    public async Task<bool> CompareAndSetAsync(string key, ReadOnlyMemory<byte> value)
    {
        if ((await _keys.ScriptEvaluateAsync(SetIfEqual, [key], [await _keys.StringGetAsync(key), value])).IsNull)
            return false;
        await WriteAsync(static _ => Task.CompletedTask);
        return true;
    }

    public ValueTask DisposeAsync() => connection.DisposeAsync();

    /// <summary>Sends the commands and `WAIT 1` in one packet.</summary>
    private Task WriteAsync(Func<IBatch, Task> commands)
    {
        IBatch batch = _keys.CreateBatch();
        var replies = Task.WhenAll(commands(batch), batch.ExecuteAsync("WAIT", 1, 0));
        batch.Execute();
        return replies;
    }
}
