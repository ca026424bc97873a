using System.Diagnostics;
using System.Text;
using KvStore.Bench.Load;
using KvStore.Bench.Workloads;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Bench.Peers.Kvd;

/// <summary>Strong writes and local reads through <see cref="KvClient"/>.</summary>
internal sealed class KvdStoreClient(KvClient client) : IStoreClient
{
    private static readonly TimeSpan LeaseTtl = TimeSpan.FromSeconds(30);

    /// <summary>For each node, a hash tag of which it is the preferred primary.</summary>
    public string[] TagOfEachPrimary => field ??= FindTags(client.KnownTopology!);

    public Task FillAsync(string[] keys, ReadOnlyMemory<byte> value) => WriteAsync([.. keys.Select(key => WriteOperation.Put(key, value))]);

    public Task DeleteManyAsync(string[] keys) => WriteAsync([.. keys.Select(static key => WriteOperation.Delete(key))]);

    public async Task PutAsync(string key, ReadOnlyMemory<byte> value, TimeSpan? ttl) =>
        await client.PutAsync(key, value, WriteOptions.Strong with { Ttl = ttl });

    public async Task FastPutAsync(string key, ReadOnlyMemory<byte> value) => await client.PutAsync(key, value, WriteOptions.Fast);

    public async Task DeleteAsync(string key) => await client.DeleteAsync(key);

    public async Task<bool> GetAsync(string key) => (await client.GetAsync(key)).Found;

    public async Task<int> GetManyAsync(string[] keys) => (await client.GetManyAsync(keys)).Count(static read => read.Found);

    public async Task<(int Count, string? First)> ListAsync(string prefix, int limit, string? start)
    {
        (int count, string? first) = (0, null);
        var request = new ScanRequest { Prefix = Encoding.UTF8.GetBytes(prefix), Start = Encoding.UTF8.GetBytes(start ?? ""), LimitRecords = (uint)limit };
        await foreach (ScanRecord record in client.ScanRecordsAsync(request))
        {
            first ??= record.KeyText;
            if (++count == limit)
                break;
        }
        return (count, first);
    }

    public async Task<int> StartWatchAsync(string prefix) => (await client.WatchAsync(prefix).FirstAsync()).Records.Count;

    public async Task IncrementAsync(string key) => await client.AddAsync(key, 1);

    public async Task<bool> CompareAndSetAsync(string key, ReadOnlyMemory<byte> value)
    {
        ReadResult read = await client.GetAsync(key);
        try
        {
            await client.PutAsync(key, value, WriteOptions.Strong with { Condition = WriteCondition.IfRevision(read.Revision) });
            return true;
        }
        catch (KvException failure) when (failure.Code == KvError.ConditionFailed)
        {
            return false;
        }
    }

    public async Task LockAsync(string key) => await (await client.LockAsync(key)).ReleaseAsync();

    public async Task RegisterAsync(string key, ReadOnlyMemory<byte> value, Func<Task> meanwhile)
    {
        await using KvLease lease = await client.GrantAsync(key, LeaseTtl);
        await client.PutAsync(key, value, WriteOptions.Strong with { Lease = lease.Id });
        await meanwhile();
    }

    public ValueTask DisposeAsync() => client.DisposeAsync();

    private static string[] FindTags(TopologyReply topology) =>
    [
        .. Enumerable.Range(0, 1_000).Select(static number => $"{{{number}}}")
            .DistinctBy(tag => topology.ReplicasOf(KeyPartition.Of(Encoding.UTF8.GetBytes(tag), topology.PartitionCount))[0]),
    ];

    /// <summary>A store that is filled faster than it can compact refuses now and then.</summary>
    private async Task WriteAsync(WriteOperation[] batch)
    {
        long startedAt = Stopwatch.GetTimestamp();
        while ((await client.BatchAsync(batch, perPartition: true)).FirstOrDefault(static result => result.Error != KvError.None) is
            { Error: not KvError.None } failed)
        {
            if (!failed.Retryable || Stopwatch.GetElapsedTime(startedAt) > TimeSpan.FromMinutes(1))
                throw new LoadFailedException($"{failed.Error}: {failed.Message}");
            await Task.Delay(100);
        }
    }
}
