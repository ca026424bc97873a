using System.Net;
using System.Net.Sockets;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes;

namespace KvStore.Tests.Qualification.Overload;

/// <summary>The node that a heavy writer calls, and the flow that it belongs to.</summary>
/// <param name="Token">Null on an open cluster.</param>
internal sealed record Target(KvdProcess Node, Credentials? Token = null)
{
    public const string TokenName = "heavy";

    public static IReadOnlyList<string> Listeners { get; } = ["native", "http", "etcd"];

    /// <summary>The writer's own address.</summary>
    public IPAddress Host { get; init; } = IPAddress.Any;

    public WriteMode Mode { get; init; } = WriteMode.Strong;

    /// <summary>If set, a writer of HTTP pipelines its puts on so many connections.</summary>
    public int? Pipelines { get; init; }

    public string? Secret => Token is null ? null : Convert.ToHexStringLower(Token.Secret.Span);

    /// <summary>Returns the prefix that all keys of a listener have.</summary>
    public static string KeyspaceOf(string listener) => listener == "etcd" ? EtcdWriter.Keyspace : "";

    public Task<IHeavyWriter> ConnectAsync(string listener) => (listener, Pipelines) switch
    {
        ("native", _) => NativeWriter.ConnectAsync(this),
        ("etcd", _) => EtcdWriter.ConnectAsync(this),
        (_, { } connections) => PipelinedHttpWriter.ConnectAsync(this, connections),
        _ => Task.FromResult<IHeavyWriter>(new HttpWriter(this)),
    };

    public async Task<Socket> OpenAsync(int port, CancellationToken cancellation = default)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Bind(new IPEndPoint(Host, 0));
        await socket.ConnectAsync(IPAddress.Parse(Node.Address), port, cancellation);
        return socket;
    }

    public HttpClient NewHttpClient(int port) => new(new SocketsHttpHandler
    {
        UseProxy = false,
        MaxConnectionsPerServer = 500,
        ConnectCallback = async (_, stop) => new NetworkStream(await OpenAsync(port, stop), ownsSocket: true),
    })
    {
        BaseAddress = new Uri($"http://{Node.Address}:{port}"),
        Timeout = Timeout.InfiniteTimeSpan,
    };
}
