using System.CommandLine;
using System.Diagnostics;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Bench.Cluster;
using KvStore.Bench.Peers.Etcd.Wire;
using KvStore.Bench.Peers.Kvd;
using KvStore.Bench.Reports;

namespace KvStore.Bench.Workloads;

/// <summary>`watchers`: 1,000 etcd watchers of one host connect to one node at once, each on its own connection. All must get the next put.</summary>
internal sealed class WatchersPart(CommonOptions common) : IClusterPart
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly ByteString Key = ByteString.CopyFromUtf8("watched");

    public string Name => "watchers";

    public IReadOnlyList<Option> Options => [];

    public async Task<IReadOnlyList<ReportRow>> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        var rows = new List<ReportRow>();
        foreach (bool isSecured in (bool[])[false, true])
        {
            await using KvdCluster cluster = common.Catalog(arguments).CreateWithListener(slot: 0, isSecured: isSecured);
            await cluster.StartAsync(cancellation);
            rows.AddRange(await MeasureAsync(cluster, arguments.GetValue(common.Quick) ? 100 : 1_000, cancellation));
        }
        return rows;
    }

    private static async Task<ReportRow[]> MeasureAsync(KvdCluster cluster, int count, CancellationToken cancellation)
    {
        int connections = 0;
        GrpcChannel[] channels = [.. Enumerable.Range(0, count).Select(_ => Open(cluster, () => Interlocked.Increment(ref connections)))];
        using GrpcChannel writer = Open(cluster, static () => { });
        var limits = new CallOptions(deadline: DateTime.UtcNow + Patience, cancellationToken: cancellation);
        try
        {
            var clock = Stopwatch.StartNew();
            Task<IAsyncStreamReader<WatchResponse>>[] watches = [.. channels.Select(channel => Task.Run(() => WatchAsync(cluster, channel, limits)))];
            await ((Task)Task.WhenAll(watches)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            double seconds = clock.Elapsed.TotalSeconds;
            await new KV.KVClient(writer).PutAsync(new PutRequest { Key = Key }, await LogInAsync(cluster, writer, new(cancellationToken: cancellation)));
            string[] failures = [.. (await Task.WhenAll(watches.Select(FailureOfAsync))).OfType<string>()];
            foreach ((string failure, int times) in failures.CountBy(static failure => failure))
                Console.Error.WriteLine($"{times} x {failure}");
            string name = $"{count:N0} watchers, {(cluster.IsSecured ? "secured" : "open")} cluster";
            return
            [
                new($"{name}: time to connect", seconds, null, null, "s", null),
                new($"{name}: failed", failures.Length, null, null, "watchers", Goal.AtMost(0)),
                new($"{name}: reconnections", connections - count, null, null, "connections", Goal.AtMost(0)),
            ];
        }
        finally
        {
            Array.ForEach(channels, static channel => channel.Dispose());
        }
    }

    /// <param name="onConnect">The handler reconnects silently after a GOAWAY, which only the number of connections shows.</param>
    private static GrpcChannel Open(KvdCluster cluster, Action onConnect)
    {
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = async (context, cancellation) =>
            {
                onConnect();
                var client = new TcpClient { NoDelay = true };
                await client.ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, cancellation);
                return client.GetStream();
            },
        };
        if (cluster.IsSecured)
            handler.SslOptions = cluster.ListenerTls();
        var url = new UriBuilder(cluster.EtcdUrls[0]) { Scheme = cluster.IsSecured ? "https" : "http" };
        return GrpcChannel.ForAddress(url.Uri, new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
    }

    /// <summary>As in etcd's own client, each connection authenticates for itself.</summary>
    private static async Task<CallOptions> LogInAsync(KvdCluster cluster, GrpcChannel channel, CallOptions options)
    {
        if (cluster.Credentials is not { } credentials)
            return options;
        var request = new AuthenticateRequest { Name = KvdCluster.TokenName, Password = Convert.ToHexStringLower(credentials.Secret.Span) };
        return options.WithHeaders(new Metadata { { "token", (await new Auth.AuthClient(channel).AuthenticateAsync(request, options)).Token } });
    }

    private static async Task<IAsyncStreamReader<WatchResponse>> WatchAsync(KvdCluster cluster, GrpcChannel channel, CallOptions options)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = new Watch.WatchClient(channel).Watch(await LogInAsync(cluster, channel, options));
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Key } });
        await call.ResponseStream.MoveNext();
        return call.ResponseStream;
    }

    private static async Task<string?> FailureOfAsync(Task<IAsyncStreamReader<WatchResponse>> watch)
    {
        try
        {
            IAsyncStreamReader<WatchResponse> responses = await watch;
            return await responses.MoveNext() && responses.Current.Events.Count == 1 ? null : "the watch has ended";
        }
        catch (RpcException failure)
        {
            return failure.Status.Detail;
        }
    }
}
