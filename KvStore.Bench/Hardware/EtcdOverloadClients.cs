using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Emulation;
using KvStore.Bench.Peers.Etcd;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Hardware;

/// <summary>The clients of an overload through etcd's API, at the leader.</summary>
internal sealed class EtcdOverloadClients(string leader) : IOverloadClients
{
    /// <summary>About a deadline's worth of puts. More would only burden this process's garbage collector.</summary>
    private const int MaxInFlight = 4096;

    /// <summary>Only the server enforces it, because a call that the client cancels costs several exceptions.</summary>
    private static readonly Metadata ServerDeadline = new() { { "grpc-timeout", $"{OpenLoop.UsualDeadlineMs}m" } };

    private readonly GrpcChannel _holder = EtcdTarget.OpenChannel(leader, pinned: null);
    private readonly GrpcChannel[] _runaway = [.. Enumerable.Range(0, 4).Select(_ => OpenAsSecondHost(leader))];
    private readonly List<Task> _renewals = [];
    private int _inFlight;

    public int LostLocks => _renewals.Count(static renewing => renewing.IsCompleted);

    public async Task StartAsync(CancellationToken cancellation)
    {
        var options = new CallOptions(cancellationToken: cancellation);

        // The load begins with open connections.
        foreach (GrpcChannel channel in _runaway)
            await new KV.KVClient(channel).PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("first") }, options);
        for (int number = 0; number < IOverloadClients.Locks; number++)
        {
            var grant = new LeaseGrantRequest { TTL = IOverloadClients.LockTtlSeconds };
            long lease = (await new Lease.LeaseClient(_holder).LeaseGrantAsync(grant, options)).ID;
            var request = new LockRequest { Name = ByteString.CopyFromUtf8($"lock-{number}"), Lease = lease };
            await new Peers.Etcd.Wire.Lock.LockClient(_holder).LockAsync(request, options);
            _renewals.Add(RenewAsync(lease));
        }
    }

    public async ValueTask<Answer> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        if (Volatile.Read(ref _inFlight) >= MaxInFlight)
            return Answer.TimedOut;
        var put = new PutRequest { Key = UnsafeByteOperations.UnsafeWrap(key), Value = UnsafeByteOperations.UnsafeWrap(value) };
        var keys = new KV.KVClient(_runaway[Random.Shared.Next(_runaway.Length)]);
        Interlocked.Increment(ref _inFlight);
        Task call = keys.PutAsync(put, ServerDeadline).ResponseAsync;
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Interlocked.Decrement(ref _inFlight);
        return (call.Exception?.InnerException as RpcException)?.Status switch
        {
            null when call.IsCompletedSuccessfully => Answer.Succeeded,
            { StatusCode: StatusCode.ResourceExhausted } or { Detail: "etcdserver: too many requests" } => Answer.Refused,
            { StatusCode: StatusCode.DeadlineExceeded } or { Detail: "etcdserver: request timed out" } => Answer.TimedOut,
            _ => Answer.Failed,
        };
    }

    public ValueTask DisposeAsync()
    {
        Array.ForEach([_holder, .. _runaway], static channel => channel.Dispose());
        return default;
    }

    private static GrpcChannel OpenAsSecondHost(string url)
    {
        var server = IPEndPoint.Parse(new Uri(url).Authority);
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            EnableMultipleHttp2Connections = true,
            ConnectCallback = async (_, cancellation) => new NetworkStream(
                await EmulatedNetwork.ConnectAsSecondHostAsync(server, cancellation), ownsSocket: true),
        };
        return GrpcChannel.ForAddress(url, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
    }

    /// <summary>Ends when the lease is gone, no renewal was confirmed for its TTL, or the channel is disposed.</summary>
    private async Task RenewAsync(long lease)
    {
        var ttl = TimeSpan.FromSeconds(IOverloadClients.LockTtlSeconds);
        for (DateTime expiry = DateTime.UtcNow + ttl; DateTime.UtcNow < expiry;)
        {
            await Task.Delay(ttl / 5);
            DateTime sent = DateTime.UtcNow;
            try
            {
                using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call =
                    new Lease.LeaseClient(_holder).LeaseKeepAlive(deadline: expiry);
                await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
                if (await call.ResponseStream.MoveNext())
                    expiry = sent.AddSeconds(call.ResponseStream.Current.TTL);
            }
            catch (RpcException)
            {
                // The next renewal may still be in time.
            }
        }
    }
}
