using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Coordination;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd.Wire;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>
/// Watches and locks over one connection to etcd's leader, which learns of a commit first. As in etcd's own client, all watches share a stream, and all
/// acquisitions share a lease. The lock service runs the recipe of etcd's concurrency package inside the server, which saves round trips.
/// </summary>
internal sealed class EtcdCoordinationClient(string leader) : ICoordinationClient
{
    /// <summary>The lease outlasts a measurement, so it needs no renewal.</summary>
    private const int LeaseSeconds = 600;

    private readonly GrpcChannel _channel =
        GrpcChannel.ForAddress(leader, new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler(), DisposeHttpClient = true });

    private readonly SemaphoreSlim _sending = new(1);

    /// <summary>etcd confirms the watches of a stream in the order of their requests.</summary>
    private readonly ConcurrentQueue<(TaskCompletionSource Created, Action OnEvent)> _requested = new();

    private AsyncDuplexStreamingCall<WatchRequest, WatchResponse>? _stream;
    private Task _receiving = Task.CompletedTask;
    private long? _lease;

    public async Task PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        await new KV.KVClient(_channel).PutAsync(new PutRequest { Key = Wrap(key), Value = Wrap(value) });

    public async Task WatchAsync(ReadOnlyMemory<byte> key, bool isPrefix, Action onEvent)
    {
        byte[] end = isPrefix ? [.. key.Span[..^1], (byte)(key.Span[^1] + 1)] : [];
        var created = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await _sending.WaitAsync();
        try
        {
            if (_stream is null)
            {
                _stream = new Watch.WatchClient(_channel).Watch();
                _receiving = ReceiveAsync(_stream.ResponseStream);
            }
            _requested.Enqueue((created, onEvent));
            await _stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Wrap(key), RangeEnd = Wrap(end) } });
        }
        finally
        {
            _sending.Release();
        }
        await await Task.WhenAny(created.Task, _receiving);
    }

    public async Task WithLockAsync(ReadOnlyMemory<byte> key, Action whileHeld)
    {
        _lease ??= (await new Lease.LeaseClient(_channel).LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseSeconds })).ID;
        var locks = new Wire.Lock.LockClient(_channel);
        LockResponse held = await locks.LockAsync(new LockRequest { Name = Wrap(key), Lease = _lease.Value });
        whileHeld();
        await locks.UnlockAsync(new UnlockRequest { Key = held.Key });
    }

    /// <summary>A stream that has failed throws here, so that no figure counts its watches as running.</summary>
    public async ValueTask DisposeAsync()
    {
        bool hasFailed = _receiving.IsFaulted;
        _stream?.Dispose();
        await _receiving.ConfigureAwait(hasFailed ? ConfigureAwaitOptions.None : ConfigureAwaitOptions.SuppressThrowing);
        _channel.Dispose();
        _sending.Dispose();
    }

    private static ByteString Wrap(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    private async Task ReceiveAsync(IAsyncStreamReader<WatchResponse> responses)
    {
        var watches = new Dictionary<long, Action>();
        while (await responses.MoveNext() && responses.Current is { Canceled: false } response)
        {
            if (response.Created && _requested.TryDequeue(out (TaskCompletionSource Created, Action OnEvent) watch))
            {
                watches.Add(response.WatchId, watch.OnEvent);
                watch.Created.SetResult();
            }
            for (int left = response.Events.Count; left > 0; left--)
                watches[response.WatchId]();
        }
        throw new LoadFailedException("etcd has ended a watch");
    }
}
