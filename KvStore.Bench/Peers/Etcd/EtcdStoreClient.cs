using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Workloads;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>One connection to the leader of etcd, or of kvd's etcd listener. Reads are serializable, which is what kvd's local reads are.</summary>
internal sealed class EtcdStoreClient(GrpcChannel channel) : IStoreClient
{
    private const int MaxTxnOperations = 128;

    private static readonly TimeSpan LeaseTtl = TimeSpan.FromSeconds(30);

    private readonly KV.KVClient _keys = new(channel);
    private readonly Lease.LeaseClient _leases = new(channel);

    public async Task FillAsync(string[] keys, ReadOnlyMemory<byte> value)
    {
        foreach (string[] chunk in keys.Chunk(MaxTxnOperations))
            await _keys.TxnAsync(new TxnRequest { Success = { chunk.Select(key => new RequestOp { RequestPut = Put(key, value) }) } });
    }

    /// <summary>A key with a TTL needs a lease of its own.</summary>
    public async Task PutAsync(string key, ReadOnlyMemory<byte> value, TimeSpan? ttl) =>
        await _keys.PutAsync(Put(key, value, ttl is null ? 0 : await GrantAsync(ttl.Value)));

    public async Task DeleteAsync(string key) => await _keys.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes(key) });

    public async Task<bool> GetAsync(string key) => (await _keys.RangeAsync(Get(key))).Kvs.Count == 1;

    public async Task<int> GetManyAsync(string[] keys) =>
        (await _keys.TxnAsync(new TxnRequest { Success = { keys.Select(static key => new RequestOp { RequestRange = Get(key) }) } }))
        .Responses.Sum(static response => response.ResponseRange.Kvs.Count);

    public async Task<(int Count, string? First)> ListAsync(string prefix, int limit, string? start)
    {
        RangeResponse range = await _keys.RangeAsync(new() { Key = Bytes(start ?? prefix), RangeEnd = EndOf(prefix), Limit = limit, Serializable = true });
        return (range.Kvs.Count, range.Kvs.FirstOrDefault()?.Key.ToStringUtf8());
    }

    /// <summary>Each range has another end, so that a store cannot derive the count from an earlier one.</summary>
    public async Task<long> CountAsync(string prefix) =>
        (await _keys.RangeAsync(new() { Key = Bytes(prefix), RangeEnd = Bytes($"{prefix}~{Guid.NewGuid()}"), CountOnly = true, Serializable = true })).Count;

    /// <summary>The range is linearizable, because a native watch starts with a quorum read.</summary>
    public async Task<int> StartWatchAsync(string prefix)
    {
        RangeResponse range = await _keys.RangeAsync(new() { Key = Bytes(prefix), RangeEnd = EndOf(prefix) });
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = new Watch.WatchClient(channel).Watch();
        await call.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Bytes(prefix), RangeEnd = EndOf(prefix), StartRevision = range.Header.Revision + 1 } });
        await call.ResponseStream.MoveNext();
        return range.Kvs.Count;
    }

    public async Task<bool> CompareAndSetAsync(string key, ReadOnlyMemory<byte> value)
    {
        KeyValue read = (await _keys.RangeAsync(Get(key))).Kvs[0];
        var unchanged = new Compare { Key = read.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = read.ModRevision };
        return (await _keys.TxnAsync(new TxnRequest { Compare = { unchanged }, Success = { new RequestOp { RequestPut = Put(key, value) } } })).Succeeded;
    }

    /// <summary>Revoking the lease releases the lock.</summary>
    public Task LockAsync(string key) =>
        WithLeaseAsync(async lease => await new Wire.Lock.LockClient(channel).LockAsync(new LockRequest { Name = Bytes(key), Lease = lease }));

    public Task RegisterAsync(string key, ReadOnlyMemory<byte> value, Func<Task> meanwhile) => WithLeaseAsync(async lease =>
    {
        await _keys.PutAsync(Put(key, value, lease));
        await meanwhile();
    });

    public ValueTask DisposeAsync()
    {
        channel.Dispose();
        return ValueTask.CompletedTask;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static ByteString EndOf(string prefix) => Bytes(prefix[..^1] + (char)(prefix[^1] + 1));

    private static RangeRequest Get(string key) => new() { Key = Bytes(key), Serializable = true };

    private static PutRequest Put(string key, ReadOnlyMemory<byte> value, long lease = 0) =>
        new() { Key = Bytes(key), Value = UnsafeByteOperations.UnsafeWrap(value), Lease = lease };

    private async Task<long> GrantAsync(TimeSpan ttl) => (await _leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = (long)ttl.TotalSeconds })).ID;

    private async Task WithLeaseAsync(Func<long, Task> use)
    {
        long lease = await GrantAsync(LeaseTtl);
        await use(lease);
        await _leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease });
    }
}
