using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>
/// Load on etcd, or on kvd's etcd listener, over gRPC. Puts and linearizable reads go to the leader, which saves etcd a
/// forwarding hop; serializable reads are spread over all members.
/// </summary>
internal sealed class EtcdTarget(IReadOnlyList<string> members, ConnectionDesign design, ServerCertificate? certificate) : ILoadTarget
{
    /// <summary>Channels to one member in the multiplexed design.</summary>
    private const int SharedConnections = 4;

    private readonly List<GrpcChannel> _channels = [];
    private KV.KVClient[] _toLeader = [];
    private KV.KVClient[] _toAny = [];

    /// <summary>Opens a channel with a handler of its own, and thus a connection of its own.</summary>
    public static GrpcChannel OpenChannel(string url, ServerCertificate? pinned)
    {
        var handler = new SocketsHttpHandler { SslOptions = pinned?.ClientOptions() ?? new(), UseProxy = false };
        return GrpcChannel.ForAddress(url, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
    }

    /// <summary>Returns the URL of the leader, or null unless all members answer and know one.</summary>
    public static async Task<string?> FindLeaderAsync(IReadOnlyList<string> urls, ServerCertificate? pinned, CancellationToken cancellation)
    {
        string? leader = null;
        try
        {
            foreach (string url in urls)
            {
                StatusResponse status = await StatusAsync(url, pinned, cancellation);
                if (status.Leader == 0)
                    return null;
                if (status.Leader == status.Header.MemberId)
                    leader = url;
            }
            return leader;
        }
        catch (RpcException)
        {
            return null;
        }
    }

    /// <summary>Returns the newest revision, by a linearizable read.</summary>
    public static async Task<long> RevisionAsync(string url, CancellationToken cancellation)
    {
        using GrpcChannel channel = OpenChannel(url, pinned: null);
        return (await new KV.KVClient(channel).RangeAsync(new RangeRequest { Key = ByteString.CopyFrom(0) }, cancellationToken: cancellation)).Header.Revision;
    }

    public bool Supports(LoadOperation operation) => operation != LoadOperation.FastPut;

    public async Task ConnectAsync(int clients, CancellationToken cancellation)
    {
        string leader = await FindLeaderAsync(members, certificate, cancellation) ?? throw new LoadFailedException("the members know no leader");
        int connections = design == ConnectionDesign.PerClient ? clients : Math.Min(clients, SharedConnections);
        _toLeader = [.. Enumerable.Range(0, connections).Select(_ => Open(leader))];
        _toAny = [.. Enumerable.Range(0, connections).Select(connection => Open(members[connection % members.Count]))];
    }

    public async ValueTask RunOnceAsync(int client, LoadOperation operation, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        try
        {
            if (operation == LoadOperation.StrongPut)
                await PutAsync(client, key, value);
            else
                await GetAsync(client, key, serializable: operation == LoadOperation.LocalGet);
        }
        catch (RpcException error)
        {
            throw new LoadFailedException(error.Status.Detail, error);
        }
    }

    public ValueTask DisposeAsync()
    {
        foreach (GrpcChannel channel in _channels)
            channel.Dispose();
        return ValueTask.CompletedTask;
    }

    private static async Task<StatusResponse> StatusAsync(string url, ServerCertificate? pinned, CancellationToken cancellation)
    {
        using GrpcChannel channel = OpenChannel(url, pinned);
        return await new Maintenance.MaintenanceClient(channel).StatusAsync(new StatusRequest(), cancellationToken: cancellation);
    }

    private async Task PutAsync(int client, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value)
    {
        var request = new PutRequest { Key = UnsafeByteOperations.UnsafeWrap(key), Value = UnsafeByteOperations.UnsafeWrap(value) };
        await _toLeader[client % _toLeader.Length].PutAsync(request).ConfigureAwait(false);
    }

    private async Task GetAsync(int client, ReadOnlyMemory<byte> key, bool serializable)
    {
        var request = new RangeRequest { Key = UnsafeByteOperations.UnsafeWrap(key), Serializable = serializable };
        KV.KVClient[] servers = serializable ? _toAny : _toLeader;
        RangeResponse response = await servers[client % servers.Length].RangeAsync(request).ConfigureAwait(false);
        if (response.Kvs.Count != 1)
            throw new LoadFailedException("range: key is absent");
    }

    private KV.KVClient Open(string member)
    {
        GrpcChannel channel = OpenChannel(member, certificate);
        _channels.Add(channel);
        return new KV.KVClient(channel);
    }
}
