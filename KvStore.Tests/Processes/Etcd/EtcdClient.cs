using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Core.Node.Etcd.Messages;
using Shouldly;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>Calls etcd's API with the gRPC library of .NET, which shares no code with the listener's framing.</summary>
internal sealed class EtcdClient(string url, SocketsHttpHandler? handler = null) : IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(url, new GrpcChannelOptions
    {
        HttpHandler = handler ?? new SocketsHttpHandler { UseProxy = false, ConnectTimeout = TimeSpan.FromSeconds(10) },
        DisposeHttpClient = true,
        MaxReceiveMessageSize = null,
    });

    public string? Token { get; set; }

    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(90);

    /// <summary>Further metadata of each call.</summary>
    public Metadata Headers { get; } = [];

    private CallOptions Options =>
        new(Token is null ? Headers : [new("token", Token), .. Headers], DateTime.UtcNow + Timeout);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>A key that ends with * stands for its prefix.</summary>
    public static (ByteString Key, ByteString End) Keys(string key) =>
        key is [.. var start, var last, '*'] ? (Bytes(key[..^1]), Bytes($"{start}{(char)(last + 1)}")) : (Bytes(key), ByteString.Empty);

    public static RangeRequest Range(string key, long revision = 0) => new() { Key = Keys(key).Key, RangeEnd = Keys(key).End, Revision = revision };

    public static PutRequest Put(string key, string value = "", long lease = 0) => new() { Key = Bytes(key), Value = Bytes(value), Lease = lease };

    public static DeleteRangeRequest Delete(string key) => new() { Key = Keys(key).Key, RangeEnd = Keys(key).End };

    public static WatchCreateRequest Watch(string key, long from = 0) => new() { Key = Keys(key).Key, RangeEnd = Keys(key).End, StartRevision = from };

    public static RequestOp Op(IMessage request) => request switch
    {
        RangeRequest range => new() { RequestRange = range },
        PutRequest put => new() { RequestPut = put },
        DeleteRangeRequest delete => new() { RequestDeleteRange = delete },
        _ => new() { RequestTxn = (TxnRequest)request },
    };

    public static async Task<bool> SucceedsAsync(Task call)
    {
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompletedSuccessfully;
    }

    /// <summary>Returns the status of a call that must fail, as "Code: text".</summary>
    public static async Task<string> RefusalOf(Task call)
    {
        var status = (await Should.ThrowAsync<RpcException>(call)).Status;
        return $"{status.StatusCode}: {status.Detail}";
    }

    /// <summary>A node that ends a connection answers its calls first, unless that takes more than a second.</summary>
    public static async Task MustBeDisconnectedAsync(Task call) =>
        (await RefusalOf(call)).ShouldMatch("^Unavailable|server closed the connection");

    public Task<RangeResponse> SendAsync(RangeRequest request) => CallAsync<RangeResponse>("KV/Range", request);

    public Task<PutResponse> SendAsync(PutRequest request) => CallAsync<PutResponse>("KV/Put", request);

    public Task<DeleteRangeResponse> SendAsync(DeleteRangeRequest request) => CallAsync<DeleteRangeResponse>("KV/DeleteRange", request);

    public Task<TxnResponse> SendAsync(TxnRequest request) => CallAsync<TxnResponse>("KV/Txn", request);

    public async Task<long> PutAsync(string key, string value = "", long lease = 0) => (await SendAsync(Put(key, value, lease))).Header.Revision;

    public async Task<string?> GetAsync(string key, long revision = 0) => (await SendAsync(Range(key, revision))).Kvs.SingleOrDefault()?.Value.ToStringUtf8();

    public async Task<long> GrantAsync(long ttl = 600) => (await CallAsync<LeaseResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = ttl })).ID;

    public Task RevokeAsync(long lease) => CallAsync<EmptyResponse>("Lease/LeaseRevoke", new LeaseId { ID = lease });

    public async Task<long> RenewAsync(long lease)
    {
        using var stream = Open<LeaseResponse>("Lease/LeaseKeepAlive");
        await stream.SendAsync(new LeaseId { ID = lease });
        return (await stream.NextAsync()).TTL;
    }

    public async Task<EtcdClient> LogInAsync(string name, string secret)
    {
        Token = (await CallAsync<AuthenticateResponse>("Auth/Authenticate", new AuthenticateRequest { Name = name, Password = secret })).Token;
        return this;
    }

    /// <summary>Opens a stream with one watch, and returns it with the answer to that.</summary>
    public async Task<(EtcdStream<WatchResponse> Stream, WatchResponse Created)> WatchAsync(WatchCreateRequest watch)
    {
        var stream = Open<WatchResponse>("Watch/Watch");
        await stream.SendAsync(new WatchRequest { CreateRequest = watch });
        return (stream, await stream.NextAsync());
    }

    public async Task<T> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new() => await _channel.CreateCallInvoker().AsyncUnaryCall(MethodOf<T>(MethodType.Unary, method), null, Options, request);

    public EtcdStream<T> Open<T>(string method)
        where T : class, IMessage<T>, new() =>
        new(_channel.CreateCallInvoker().AsyncDuplexStreamingCall(MethodOf<T>(MethodType.DuplexStreaming, method), null, Options));

    public void Dispose() => _channel.Dispose();

    private static string ServiceOf(string name) => name switch
    {
        "Lock" => "v3lockpb.Lock",
        "Election" => "v3electionpb.Election",
        "Health" => "grpc.health.v1.Health",
        _ => $"etcdserverpb.{name}",
    };

    private static Method<IMessage, T> MethodOf<T>(MethodType type, string name)
        where T : class, IMessage<T>, new() => new(
        type, ServiceOf(name.Split('/')[0]), name.Split('/')[1],
        Marshallers.Create<IMessage>(request => request.ToByteArray(), _ => throw new NotSupportedException()),
        Marshallers.Create(_ => throw new NotSupportedException(), new MessageParser<T>(() => new T()).ParseFrom));
}

internal sealed class EtcdStream<T>(AsyncDuplexStreamingCall<IMessage, T> call) : IDisposable
    where T : class
{
    /// <summary>A write to a call that has ended fails with any status. The true one comes from <see cref="NextAsync"/>.</summary>
    public async Task SendAsync(IMessage request) => await call.RequestStream.WriteAsync(request).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    public Task CompleteAsync() => call.RequestStream.CompleteAsync();

    public async Task<T> NextAsync() => await call.ResponseStream.MoveNext() ? call.ResponseStream.Current : throw new EndOfStreamException();

    public void Dispose() => call.Dispose();
}

internal static class WatchEvents
{
    /// <summary>Returns at least so many events.</summary>
    public static async Task<List<WatchEvent>> EventsAsync(this EtcdStream<WatchResponse> stream, int count)
    {
        var events = new List<WatchEvent>();
        while (events.Count < count)
        {
            var response = await stream.NextAsync();
            response.Canceled.ShouldBeFalse(response.ToString());
            events.AddRange(response.Events);
        }

        return events;
    }

    /// <summary>"KEY=VALUE" for a put, and "-KEY" for a deletion.</summary>
    public static string[] Texts(this IEnumerable<WatchEvent> events) => [.. events.Select(change =>
        change.Type == WatchEvent.Types.Type.Put ? $"{change.Kv.Key.ToStringUtf8()}={change.Kv.Value.ToStringUtf8()}" : $"-{change.Kv.Key.ToStringUtf8()}")];
}
