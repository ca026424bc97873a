using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Io.Loops;
using KvStore.Daemon.Api;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Listeners;
using KvStore.Tests.Processes;
using Microsoft.Extensions.Logging.Abstractions;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Api;

/// <summary>What the data port offers over HTTP, in front of a node that the test plays.</summary>
[FixtureLifeCycle(LifeCycle.InstancePerTestCase)]
internal sealed class DataPortApiTests : IDisposable
{
    private const string Secret = "0123456789abcdef";
    private const string LastHead = "HTTP/1.1\r\nHost: x\r\nConnection: close\r\n";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvd-test-");
    private readonly IPEndPoint _address = new(IPAddress.Loopback, KvdBinary.FreePort());
    private readonly EventLoops _loops = new(1, e => throw e);
    private readonly StubHost _host = new StubHost().Secure(Token(AccessToken.Anybody, ""), Token("shop", Secret));
    private readonly ConnectionLimits _limits;
    private readonly DataPortApi _api;
    private readonly Listener _listener;

    public DataPortApiTests()
    {
        var (clock, scheduler, log) = (new SystemClock(), new ThreadPoolScheduler(e => throw e), NullLogger.Instance);
        _limits = new ConnectionLimits(_host, maxConnections: 1, clock, log);
        _api = new DataPortApi(_host, _limits, clock, scheduler, log);
        _listener = new Listener(_address, $"{_directory}/kvd.sock", _host, _limits, clock, scheduler, _loops, log, _api);
    }

    public void Dispose()
    {
        _limits.Dispose();
        _api.Dispose();
        _listener.Dispose();
        _loops.Dispose();
        _directory.Delete(recursive: true);
    }

    [TestCase("/v1/whoami", "", 200)]
    [TestCase("/v1/whoami", "Authorization: Bearer 00\r\n", 400)]
    [TestCase("/", "", 404)]
    [TestCase("/metrics", "", 404)]
    public async Task A_token_gets_the_routes_and_no_page(string path, string header, int status)
    {
        (await AskAsync($"{Secret}GET {path} {LastHead}{header}\r\n")).ShouldStartWith($"HTTP/1.1 {status}");
        await Eventually.HoldsAsync(() => _limits.Count == 0, Eventually.Promptly);
    }

    [Test]
    public async Task Without_a_valid_token_all_input_gets_the_same_refusal()
    {
        string[] inputs =
        [
            $"GET /v1/openapi.json {LastHead}\r\n",
            $"{new string('\0', 16)}GET /v1/keys/k {LastHead}\r\n",
            $"{Secret[..^1]}xnot HTTP\r\n\r\n",
            new('x', 60_000),
        ];

        var responses = await Task.WhenAll(inputs.Select(input => AskAsync(input)));

        responses.Distinct().ShouldHaveSingleItem().ShouldStartWith("HTTP/1.1 401");
        _host.Requests.ShouldBeEmpty();
    }

    [Test]
    public async Task Another_ALPN_name_gets_the_binary_protocol() =>
        (await AskAsync($"{Secret}GET /v1/whoami {LastHead}\r\n", "http/1.1")).ShouldNotContain("HTTP/1.1");

    [Test]
    [Slow]
    public async Task A_connection_takes_a_slot_until_its_token_is_revoked()
    {
        var idle = AskAsync(Secret);
        await Eventually.HoldsAsync(() => _limits.UsesOf(_host.Cluster!).Count == 1);
        (await AskAsync(Secret)).ShouldMatch("(?s)^HTTP/1.1 429.*\r\nRetry-After: 1\r\n");

        _host.Secure();

        (await idle.WaitAsync(Eventually.Promptly)).ShouldBeEmpty();
    }

    private static AccessToken Token(string name, string secret) =>
        new(name, AccessRole.Write) { Hash = AccessToken.HashOf(Encoding.ASCII.GetBytes(secret)) };

    private async Task<string> AskAsync(string input, string protocol = "kvd-http/1")
    {
        using var client = new TcpClient();
        await client.ConnectAsync(_address);
        await using var tls = new SslStream(client.GetStream());
        var options = TlsKey.ForCalls(_host.Cluster!.Credentials!);
        options.ApplicationProtocols = [new(protocol)];
        await tls.AuthenticateAsClientAsync(options);
        await tls.WriteAsync(Encoding.ASCII.GetBytes(input));
        using var reader = new StreamReader(tls);
        return await reader.ReadToEndAsync();
    }
}
