using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Security;

/// <summary>A client with a token gets in, and all others learn nothing.</summary>
[TestFixture]
[Parallelizable]
internal sealed class SecuredClusterTests
{
    private const int Unauthorized = 7;

    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Form() => _cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("shop/1", "book");

    [OneTimeTearDown]
    public void End() => _cluster.Dispose();

    [Test]
    public void Without_a_token_no_client_gets_in()
    {
        foreach (var command in (string[][])[["get", "shop/1"], ["put", "a", "b"], ["cluster", "status"], ["cluster", "leave", "n3"]])
        {
            var refused = Kvctl.Run(_cluster.Nodes[1].Endpoint, command);
            refused.ExitCode.ShouldBe(Unauthorized, refused.ToString());
            refused.Error.ShouldContain("kvctl token create");
        }
    }

    [Test]
    public void A_token_allows_what_it_says_through_every_node()
    {
        var line = Create("reader", "--role", "read", "--prefix", "shop/");
        foreach (var node in _cluster.Nodes) Kvctl.Run(line, "get", "shop/1").Out.ShouldBe("book\n");
        Kvctl.Run(line, "scan", "shop/").ExitCode.ShouldBe(0);
        foreach (var command in (string[][])[["get", "a"], ["put", "shop/1", "x"], ["scan", "s"], ["cluster", "leave", "n3"], ["token", "list"]])
            Kvctl.Run(line, command).Error.ShouldContain("permission denied: the token reader may only read keys that begin with shop/");
        Kvctl.Run(_cluster.Nodes[2].LocalSocket, "token", "list").Out.ShouldContain("reader: read shop/; ");
    }

    [Test]
    public async Task A_client_with_a_token_is_cut_off_when_it_is_revoked()
    {
        await using var client = await KvClient.ConnectAsync(Create("writer", "--all-keys"));
        await client.PutAsync("k"u8.ToArray(), "v"u8.ToArray());
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "token", "revoke", "writer").ExitCode.ShouldBe(0);
        await Task.Run(() => Eventually.Holds(() => Write(client), code => code == KvError.Unauthorized, TimeSpan.FromSeconds(10)));
    }

    [Test]
    public void A_client_with_another_key_or_secret_is_refused()
    {
        var right = ConnectionString.Parse(Create("right", "--all-keys"));
        using var other = TlsKey.Draw();
        Kvctl.Run((right with { Credentials = right.Credentials with { Cluster = other.Pin } }).Reveal(), "get", "shop/1").Error.ReplaceLineEndings(" ")
            .ShouldSatisfyAllConditions(said => said.ShouldContain("does not have the key of this cluster"),
                said => said.ShouldContain("if the cluster has changed its key"));
        Eventually.Holds(() => _cluster.Nodes.Any(node => node.Log.Contains("it expects the key of another cluster", StringComparison.Ordinal)),
            isSaid => isSaid);
        var guessed = right with { Credentials = right.Credentials with { Secret = new byte[AccessToken.SecretBytes] } };
        Kvctl.Run(guessed.Reveal(), "get", "shop/1").ExitCode.ShouldBe(Unauthorized);
    }

    [Test]
    public void A_host_that_leaves_its_handshakes_unfinished_is_refused()
    {
        Eventually.Holds(IsTurnedAway, isTurnedAway => isTurnedAway);
        Eventually.Holds(() => _cluster.Nodes[0].Log,
            log => log.Contains("127.0.0.66 begins many TLS handshakes that it does not finish", StringComparison.Ordinal));

        // These connections are too few at a time for the limit on pending handshakes, and too brief for the handshake timeout.
        bool IsTurnedAway()
        {
            var sockets = Enumerable.Range(0, 100).Select(_ => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)).ToList();
            foreach (var socket in sockets)
            {
                socket.Bind(IPEndPoint.Parse("127.0.0.66:0"));
                socket.Connect(IPEndPoint.Parse(_cluster.Nodes[0].Endpoint));
                socket.Send([0x16, 0x03, 0x01]);
            }

            List<Socket> closed = [.. sockets];
            Socket.Select(closed, null, null, TimeSpan.FromMilliseconds(500));
            sockets.ForEach(socket => socket.Dispose());
            return closed.Count > 0;
        }
    }

    /// <summary>A user who may open the local socket of one node has access to all nodes.</summary>
    [Test]
    public void Operators_need_no_token()
    {
        var file = _cluster.PathOf("all.snapshot");
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "snapshot", "save", file).ExitCode.ShouldBe(0);
        Kvctl.Run(_cluster.Nodes[1].LocalSocket, "cluster", "status").Out.ShouldContain("n3");
        Kvctl.Run(_cluster.Nodes[2].LocalSocket, "node", "safe-to-stop", "n1").ExitCode.ShouldBe(0);
    }

    [Test]
    public void No_secret_is_in_the_logs()
    {
        var secret = Convert.ToHexStringLower(ConnectionString.Parse(Create("quiet", "--all-keys")).Credentials.Secret.Span);
        foreach (var node in _cluster.Nodes) node.Log.ShouldNotContain(secret);
        Kvctl.Run(_cluster.Nodes[0].LocalSocket, "token", "list", "--json").Out.ShouldNotContain(secret);
    }

    [Test]
    public void Each_change_of_a_token_is_in_the_log()
    {
        Create("twice", "--role", "monitor");
        _cluster.OutputOf("token", "rotate", "twice");
        _cluster.Operate("doctor").Out.ShouldContain("The old connection string of the token twice still works");
        _cluster.Operate("token", "rotate", "twice", "--finish", "--force").ExitCode.ShouldBe(0);
        _cluster.Operate("token", "revoke", "twice").ExitCode.ShouldBe(0);
        Create("twice", "--prefix", "a/");
        string[] changes =
        [
            "the token twice was created: it allows to see the cluster status", "the token twice has a second connection string",
            "the older connection string of the token twice was revoked",
            "the token twice was revoked", "the token twice was created: it allows to read and write keys that begin with a/",
        ];
        Eventually.Holds(() => _cluster.Nodes[0].Log,
            log => changes.All(log.Contains) && log.AsSpan().Count("asks to create or change the token twice") >= 3);
    }

    [Test]
    public void A_monitor_has_no_prefixes() =>
        _cluster.Operate("token", "create", "watcher", "--role", "monitor", "--prefix", "a").Error.ShouldContain("--prefix needs the role read or write");

    /// <summary>For example, the node's disk is not mounted.</summary>
    [Test]
    public void A_member_without_its_data_is_a_stranger()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured with { HasFailover = true }).With("shop/1", "book");
        var node = cluster.Nodes[2];
        node.Stop();
        Directory.Move(node.DataDirectory, node.DataDirectory + ".away");
        node.Start();
        Eventually.Holds(() => cluster.Operate("cluster", "status", "--json"),
            status => status.Out.Contains("\"state\":\"stranger\"", StringComparison.Ordinal));
    }

    private static KvError Write(KvClient client)
    {
        try
        {
            client.PutAsync("k"u8.ToArray(), Encoding.UTF8.GetBytes("v")).AsTask().GetAwaiter().GetResult();
            return KvError.None;
        }
        catch (KvException refusal)
        {
            return refusal.Code;
        }
    }

    private string Create(string name, params string[] options) => _cluster.OutputOf(["token", "create", name, .. options]);
}
