using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using KvStore.Daemon.Config;
using KvStore.Daemon.Diagnostics;
using KvStore.Tests.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

[Parallelizable(ParallelScope.All)]
internal sealed class CollectorHandlerTests
{
    private const string Authorities = "OTEL_EXPORTER_OTLP_CERTIFICATE";

    /// <param name="first">The status of the first attempt, or 0 for a refused connection.</param>
    [Test]
    public void Only_a_retryable_failure_is_repeated([Values(0, 429, 502, 503, 504, 400, 401, 500)] int first) =>
        Export(new Collector(first), default).ShouldBe(first is 400 or 401 or 500 ? first : 200);

    [Test]
    public void It_waits_as_long_as_the_collector_asks()
    {
        var time = Stopwatch.StartNew();
        Export(new Collector(503, retryAfterSeconds: 1), default).ShouldBe(200);
        time.ElapsedMilliseconds.ShouldBeGreaterThan(900);
    }

    [Test]
    public void A_cancellation_ends_the_wait()
    {
        using var stop = new CancellationTokenSource(100);
        Should.Throw<OperationCanceledException>(() => Export(new Collector(429, int.MaxValue), stop.Token));
    }

    [Test]
    public async Task A_collector_with_TLS_is_checked_against_the_named_authorities([Values] bool isTrusted)
    {
        using PemFiles files = new(), others = new();
        var bundle = $"{files.KeyPath}.authorities";
        await File.WriteAllTextAsync(bundle, others.Root + (isTrusted ? files.Root + files.Intermediate : ""));
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port);
        await using var server = new SslStream(new NetworkStream(await listener.AcceptSocketAsync(), ownsSocket: true));
        using var certificate = X509Certificate2.CreateFromPem(files.Leaf, files.Key);
        _ = ServeAsync();

        var url = new Uri("https://kv.example/v1/traces");
        using var transport = CollectorHandler.TransportTo(url, name => name == Authorities ? bundle : null);
        transport.UseProxy = false;
        transport.ConnectCallback = (_, _) => new(client.GetStream());
        using var http = new HttpClient(transport);
        var answer = http.GetStringAsync(url);
        if (isTrusted) (await answer).ShouldBe("");
        else (await Should.ThrowAsync<HttpRequestException>(answer)).Message.ShouldContain("SSL");

        async Task ServeAsync()
        {
            await server.AuthenticateAsServerAsync(certificate);
            await server.ReadExactlyAsync(new byte[1]);
            await server.WriteAsync("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"u8.ToArray());
        }
    }

    [Test]
    public void A_missing_file_of_authorities_is_a_wrong_setting() =>
        Should.Throw<ConfigException>(() => CollectorHandler.TransportTo(new("https://kv.example"), _ => "/missing"))
            .Message.ShouldContain("/missing");

    private static int Export(Collector collector, CancellationToken cancellation)
    {
        using var invoker = new HttpMessageInvoker(new CollectorHandler(collector, new CollectedLog()));
        using var request = new HttpRequestMessage(HttpMethod.Post, "http://127.0.0.1/v1/traces");
        using var response = invoker.Send(request, cancellation);
        return (int)response.StatusCode;
    }

    private sealed class Collector(int first, int retryAfterSeconds = 0) : HttpMessageHandler
    {
        private int _attempts;

        protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            if (++_attempts > 1) return new(HttpStatusCode.OK);
            if (first == 0) throw new HttpRequestException(HttpRequestError.ConnectionError);
            var pause = TimeSpan.FromSeconds(retryAfterSeconds);
            return new((HttpStatusCode)first) { Headers = { RetryAfter = new(pause) } };
        }

        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken) => throw new NotSupportedException();
    }
}
