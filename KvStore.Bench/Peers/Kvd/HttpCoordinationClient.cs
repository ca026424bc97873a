using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using KvStore.Bench.Coordination;
using KvStore.Bench.Load;
using KvStore.Protocol.Links;

namespace KvStore.Bench.Peers.Kvd;

/// <summary>
/// Sends the requests of the Python and Node clients to the data port of one node of a secured cluster. A thousand
/// real ones would take the servers' processors. Change it when they change.
/// </summary>
internal sealed class HttpCoordinationClient(KvdCluster cluster, int server) : ICoordinationClient
{
    private const int WaitMs = 10_000;
    private const int MaxAttempts = 10;

    private readonly HttpClient _http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        ConnectCallback = (context, cancellation) => DialAsync(context.DnsEndPoint, cluster.Credentials!, cancellation),
    })
    {
        BaseAddress = new Uri($"http://{cluster.Endpoints[server]}/v1/"),
    };

    public Task OpenAsync() => GetAsync("absent");

    public Task PutAsync(string key, byte[] value) => SendAsync(HttpMethod.Put, PathOf("keys", key), value);

    /// <summary>The first wait ends at a random time, as in a fleet that has not started at once.</summary>
    public async Task WatchAsync(string prefix, ChangeHandler onChange, Job job)
    {
        string path = $"keys?limit=10000&read=quorum&prefix={Uri.EscapeDataString(prefix)}";
        Reply page = await SendAsync(HttpMethod.Get, path, cancellation: job.Stop);
        job.OnReady();
        for (int waitMs = RandomNumberGenerator.GetInt32(1, WaitMs); ; waitMs = WaitMs)
        {
            string tag = page.Tag ?? throw new LoadFailedException("a page has no ETag");
            (string, string)[] headers = [("If-None-Match", tag), ("Kvd-Delta", "true")];
            page = await SendAsync(HttpMethod.Get, $"{path}&wait={waitMs}ms", null, headers, job.Stop);
            if (page.DeltaOf is { } basis && basis.Trim('"') != tag.Trim('"'))
                throw new LoadFailedException($"a watcher of the page {tag} got the difference from {basis}");
            onChange(page.Body);
        }
    }

    public async Task RegisterAsync(string key, byte[] value, Job job)
    {
        string path = PathOf("leases", key);
        string lease = (await SendAsync(HttpMethod.Post, $"{path}&ttl={ICoordinationClient.TtlSeconds}s")).LeaseQuery;
        await GetAsync(key);
        await SendAsync(HttpMethod.Put, PathOf("keys", key) + lease, value, [("If-None-Match", "*")]);
        job.OnReady();
        while (await job.AwaitRenewalAsync())
        {
            await SendAsync(HttpMethod.Put, path + lease);
            await GetAsync(key);
        }
        await SendAsync(HttpMethod.Delete, path + lease);
    }

    public async Task WithLockAsync(string key, Func<Task> whileHeld)
    {
        string path = PathOf("locks", key);
        (string, string)[] waiter = [("Kvd-Waiter", $"{BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8))}")];
        double askedMs = Monotonic.NowMs;
        Reply reply = await SendAsync(HttpMethod.Post, $"{path}&wait=200ms", null, waiter);
        while (reply.Status != 200)
        {
            askedMs = Monotonic.NowMs;
            reply = await SendAsync(HttpMethod.Post, $"{path}&wait={WaitMs}ms", null, waiter);
        }
        string lease = reply.LeaseQuery;

        // After a wait of a tenth of the time to live, the clients renew before they return.
        if (Monotonic.NowMs - askedMs >= 1e3 * ICoordinationClient.TtlSeconds / 10)
            await SendAsync(HttpMethod.Put, path + lease);
        await whileHeld();
        await SendAsync(HttpMethod.Delete, PathOf("leases", key) + lease);
    }

    public ValueTask DisposeAsync()
    {
        _http.Dispose();
        return ValueTask.CompletedTask;
    }

    private static string PathOf(string route, string key) => $"{route}/?key={Uri.EscapeDataString(key)}";

    private static async ValueTask<Stream> DialAsync(
        DnsEndPoint node, Credentials token, CancellationToken cancellation)
    {
        var tcp = new TcpClient { NoDelay = true };
        await tcp.ConnectAsync(node.Host, node.Port, cancellation);
        var tls = new SslStream(tcp.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = token.Cluster.ServerName,
            ApplicationProtocols = [new SslApplicationProtocol("kvd-http/1")],
            RemoteCertificateValidationCallback =
                (_, shown, _, _) => shown is X509Certificate2 certificate && KeyPin.Of(certificate) == token.Cluster,
        };
        await tls.AuthenticateAsClientAsync(options, cancellation);
        await tls.WriteAsync(token.Secret, cancellation);
        return tls;
    }

    private static string? HeaderOf(HttpResponseMessage response, string name) =>
        response.Headers.NonValidated.TryGetValues(name, out var values) ? values.ToString() : null;

    private Task<Reply> GetAsync(string key) => SendAsync(HttpMethod.Get, PathOf("keys", key) + "&read=quorum");

    /// <summary>Repeats what the node cannot serve now. An absent key and a held lock are no errors.</summary>
    private async Task<Reply> SendAsync(
        HttpMethod method, string path, byte[]? body = null, (string, string)[]? headers = null,
        CancellationToken cancellation = default)
    {
        for (int attempt = 1; ; attempt++)
        {
            using var request = new HttpRequestMessage(method, new Uri(path, UriKind.Relative));
            request.Content = body is null ? null : new ByteArrayContent(body);
            foreach ((string name, string value) in headers ?? [])
                request.Headers.TryAddWithoutValidation(name, value);
            using HttpResponseMessage response = await _http.SendAsync(request, cancellation);
            byte[] content = await response.Content.ReadAsByteArrayAsync(cancellation);
            int status = (int)response.StatusCode;
            if ((method.Method, status) is (_, 200 or 304) or ("GET", 404) or ("POST", 412))
                return new(status, content, HeaderOf(response, "ETag"), HeaderOf(response, "Kvd-Delta-Of"));
            if (status is not (429 or 503) || attempt == MaxAttempts)
                throw new LoadFailedException($"{method} {path} got {status}: {Encoding.UTF8.GetString(content)}");
            await Task.Delay(100 * attempt, cancellation);
        }
    }

    private sealed record Reply(int Status, byte[] Body, string? Tag, string? DeltaOf)
    {
        public string LeaseQuery => $"&lease={JsonNode.Parse(Body)!["lease"]}";
    }
}
