using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text.RegularExpressions;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>TLS 1.2 on all three client ports. The last node has tls.min_version = 1.3.</summary>
[TestFixture]
[Parallelizable]
internal sealed class TlsVersionTests
{
    private const int Strict = 2;
    private const string Aborted = "The client has aborted it. Check the client's connection string, or its CA";

    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Start()
    {
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });
        _cluster.Nodes[Strict].Stop();
        _cluster.Variables["KVD_TLS__MIN_VERSION"] = "1.3";
        _cluster.Nodes[Strict].Start();
    }

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [TestCase(TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)]
    [TestCase(TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256)]
    public async Task Every_port_takes_ECDHE_with_AEAD(TlsCipherSuite suite)
    {
        foreach (var port in PortsOf(0))
        {
            await using var tls = await ConnectAsync(port, suite);
            tls.SslProtocol.ShouldBe(SslProtocols.Tls12);
        }
    }

    [TestCase(1, "CBC|CCM|NULL|TLS_RSA|TLS_DHE|TLS_ECDH_", "no shared cipher. This node accepts TLS 1.3, and")]
    [TestCase(Strict, "", "This node accepts only TLS 1.3 (tls.min_version)")]
    public async Task Every_port_refuses_the_rest_and_the_node_logs_that_once(int node, string names, string logged)
    {
        var suites = Enum.GetValues<TlsCipherSuite>().Where(suite => Regex.IsMatch($"{suite}", names)).ToArray();
        foreach (var port in PortsOf(node))
            await Should.ThrowAsync<AuthenticationException>(ConnectAsync(port, suites));
        await Eventually.HoldsAsync(() => _cluster.Nodes[node].Log.Contains(logged));
        Regex.Count(_cluster.Nodes[node].Log, "the TLS handshake with 127.0.0.1 failed").ShouldBe(1);
    }

    /// <summary>The .NET client of 0.6.0 refuses another cluster's key in this way.</summary>
    [Test]
    public async Task The_log_names_the_remedy_for_a_client_that_refuses_the_key()
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync("127.0.0.1", _cluster.Nodes[0].Port);
        await using var tls = new SslStream(new NetworkStream(socket), false, (_, _, _, _) => false);
        await Should.ThrowAsync<AuthenticationException>(tls.AuthenticateAsClientAsync("localhost"));
        await Eventually.HoldsAsync(() => _cluster.Nodes[0].Log.Contains($"handshake failure. {Aborted}"));
    }

    [Test]
    public async Task The_log_names_the_remedy_for_a_client_without_the_CA()
    {
        if (!SystemTool.Exists("curl")) Assert.Ignore("curl is not installed");
        new ProcessRunner("curl", ["--noproxy", "*", $"https://127.0.0.1:{_cluster.ApiPorts[0]}/"]).Run()
            .ExitCode.ShouldBe(60);
        await Eventually.HoldsAsync(() => _cluster.Nodes[0].Log.Contains($"unknown ca. {Aborted}"));
    }

    [TestCase(ConnectionRole.Peer, 0UL)]
    [TestCase(ConnectionRole.Client, 7UL)]
    public async Task A_peer_or_a_joining_node_is_refused(ConnectionRole role, ulong incarnation)
    {
        await using var tls = await ConnectAsync(PortsOf(0)[0], Enum.GetValues<TlsCipherSuite>());
        using FrameBuffer body = new(), frame = new();
        new Hello { Role = role, Incarnation = incarnation }.Encode(body);
        FrameWriter.Write(frame, FrameType.Hello, 0, body.Written);
        await tls.WriteAsync(frame.WrittenMemory);
        using var answer = new StreamReader(tls);
        (await answer.ReadToEndAsync()).ShouldContain("nodes must use TLS 1.3");
    }

    [Test]
    public void A_client_on_a_system_without_TLS_13_works_unless_the_node_requires_it()
    {
        var file = Path.Combine(_cluster.Nodes[0].DataDirectory, "..", "openssl.cnf");
        File.WriteAllText(file, "openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nMaxProtocol=TLSv1.2\n");
        var token = _cluster.OutputOf("token", "create", "old", "--all-keys");
        var value = new string('v', 100_000);
        Eventually.Holds(() => Run(0, "put", "k", value), put => put.ExitCode == 0);
        Run(0, "get", "k").Out.Trim().ShouldBe(value);
        Run(Strict, "get", "k", "--timeout", "2s").ToString().ShouldContain("tls.min_version = 1.2");

        ProcessResult Run(int node, params string[] words)
        {
            var line = Regex.Replace(token, "@.*/", $"@{_cluster.Nodes[node].Endpoint}/");
            using var ctl =
                new BackgroundProcess([$"OPENSSL_CONF={file}", $"KVCTL_ENDPOINTS={line}", "kvctl", .. words]);
            return ctl.End();
        }
    }

    private static async Task<SslStream> ConnectAsync(int port, params TlsCipherSuite[] suites)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync("127.0.0.1", port);
        var tls = new SslStream(new NetworkStream(socket, ownsSocket: true));
        await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
        {
            EnabledSslProtocols = SslProtocols.Tls12,
            CipherSuitesPolicy = new CipherSuitesPolicy(suites),
            RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null,
        });
        return tls;
    }

    private int[] PortsOf(int node) => [_cluster.Nodes[node].Port, _cluster.ApiPorts[node], _cluster.EtcdPorts[node]];
}
