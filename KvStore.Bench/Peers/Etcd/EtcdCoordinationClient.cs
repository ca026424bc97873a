using System.Net.Security;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Coordination;
using KvStore.Bench.Load;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Processes;

namespace KvStore.Bench.Peers.Etcd;

/// <summary>
/// Watches and locks over one connection to etcd, or to the listener of a secured kvd. As in etcd's own client, all
/// acquisitions share a lease. The lock service runs the recipe of etcd's concurrency package inside the server, which
/// saves round trips.
/// </summary>
internal sealed class EtcdCoordinationClient(string url, SslClientAuthenticationOptions tls) : ICoordinationClient
{
    /// <summary>The lease of the locks outlasts a measurement, so it needs no renewal.</summary>
    private const int LeaseSeconds = 600;

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(url, new GrpcChannelOptions
    {
        HttpHandler = new SocketsHttpHandler { SslOptions = tls, UseProxy = false },
        DisposeHttpClient = true,
    });

    private readonly Metadata _headers = [];
    private long? _lease;

    private KV.KVClient Keys => new(_channel);

    private Lease.LeaseClient Leases => new(_channel);

    public static async Task<EtcdCoordinationClient> ConnectAsync(
        ServerCluster cluster, int server, CancellationToken cancellation)
    {
        if (cluster is EtcdCluster etcd)
            return new(etcd.ClientUrls[server], etcd.Certificate?.ClientOptions() ?? new());
        var kvd = (KvdCluster)cluster;
        var url = new UriBuilder(kvd.EtcdUrls[server]) { Scheme = "https" };
        var client = new EtcdCoordinationClient(url.ToString(), kvd.ListenerTls());
        string secret = Convert.ToHexStringLower(kvd.Credentials!.Secret.Span);
        AuthenticateResponse session = await new Auth.AuthClient(client._channel)
            .AuthenticateAsync(new() { Name = KvdCluster.TokenName, Password = secret }, null, null, cancellation);
        client._headers.Add("token", session.Token);
        return client;
    }

    public async Task OpenAsync() => await Keys.RangeAsync(new() { Key = Bytes("absent") }, _headers);

    public async Task PutAsync(string key, byte[] value) => await Keys.PutAsync(PutOf(key, value), _headers);

    /// <summary>Puts keys in one transaction, which requires that they are absent.</summary>
    public async Task CreateAsync(IEnumerable<string> keys)
    {
        var txn = new TxnRequest();
        foreach (string key in keys)
        {
            txn.Compare.Add(new Compare { Key = Bytes(key), Target = Compare.Types.CompareTarget.Mod });
            txn.Success.Add(new RequestOp { RequestPut = PutOf(key, [1]) });
        }
        if (!(await Keys.TxnAsync(txn, _headers)).Succeeded)
            throw new LoadFailedException("a transaction has found one of its new keys");
    }

    public async Task WatchAsync(string prefix, ChangeHandler onChange, Job job)
    {
        try
        {
            await FollowAsync(prefix, onChange, job);
        }
        catch (RpcException) when (job.Stop.IsCancellationRequested)
        {
            // The library reports a cancelled stream with various codes.
        }
    }

    private async Task FollowAsync(string prefix, ChangeHandler onChange, Job job)
    {
        (ByteString key, ByteString end) = (Bytes(prefix), Bytes(prefix[..^1] + (char)(prefix[^1] + 1)));
        long revision = (await Keys.RangeAsync(new() { Key = key, RangeEnd = end }, _headers)).Header.Revision;
        using var call = new Watch.WatchClient(_channel).Watch(_headers, cancellationToken: job.Stop);
        var create = new WatchCreateRequest { Key = key, RangeEnd = end, StartRevision = revision + 1 };
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        while (await call.ResponseStream.MoveNext() && call.ResponseStream.Current is { Canceled: false } response)
        {
            job.OnReady();
            foreach (Event change in response.Events)
                onChange(change.Kv.Value.Span);
        }
        throw new LoadFailedException("the server has ended a watch");
    }

    public async Task RegisterAsync(string key, byte[] value, Job job)
    {
        long lease = await GrantAsync(ICoordinationClient.TtlSeconds);
        await Keys.PutAsync(PutOf(key, value, lease), _headers);
        using var renewals = Leases.LeaseKeepAlive(_headers);
        job.OnReady();
        while (await job.AwaitRenewalAsync())
        {
            await renewals.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
            if (!await renewals.ResponseStream.MoveNext() || renewals.ResponseStream.Current.TTL <= 0)
                throw new LoadFailedException("a lease was lost");
        }
        await Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, _headers);
    }

    public async Task WithLockAsync(string key, Func<Task> whileHeld)
    {
        _lease ??= await GrantAsync(LeaseSeconds);
        var locks = new Wire.Lock.LockClient(_channel);
        LockResponse held = await locks.LockAsync(new() { Name = Bytes(key), Lease = _lease.Value }, _headers);
        await whileHeld();
        await locks.UnlockAsync(new UnlockRequest { Key = held.Key }, _headers);
    }

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        return ValueTask.CompletedTask;
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static PutRequest PutOf(string key, byte[] value, long lease = 0) =>
        new() { Key = Bytes(key), Value = UnsafeByteOperations.UnsafeWrap(value), Lease = lease };

    private async Task<long> GrantAsync(int ttl) => (await Leases.LeaseGrantAsync(new() { TTL = ttl }, _headers)).ID;
}
