using System.Text;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>What a token allows, for each kind of request.</summary>
internal sealed class AccessTests
{
    private const string OnlyReadsShop = "the token t allows to read keys that begin with shop/, and nothing else";

    private static readonly byte[] s_secret = [1, 2, 3];

    [TestCase(AccessRole.Monitor, "the token t allows to see how the cluster is, and nothing else")]
    [TestCase(AccessRole.Read, "")]
    [TestCase(AccessRole.Write, "")]
    public void A_get_needs_the_role_to_read(AccessRole role, string refusal) => RefusalOf(Get("a", "shop/1"), role).ShouldBe(refusal);

    [TestCase(AccessRole.Read, "the token t allows to read, and nothing else")]
    [TestCase(AccessRole.Write, "")]
    public void A_write_needs_the_role_to_write(AccessRole role, string refusal) => RefusalOf(Put("a"), role).ShouldBe(refusal);

    [Test]
    public void Every_key_of_a_request_must_have_an_allowed_prefix()
    {
        RefusalOf(Get("shop/1", "shop/2"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Get("shop/1", "shop"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
        RefusalOf(Put("shop/1", "b"), AccessRole.Write, "a", "shop/").ShouldBe("the token t allows to read and write keys that begin with a or shop/, and nothing else");
        RefusalOf(Scan("shop/7"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Scan("sho"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop, "it would show other keys, too");
        RefusalOf((FrameType.Times, TimesRequest.OfWrite(1, 7).Encode), AccessRole.Read, "shop/").ShouldBe("", "who wrote knows the number");
        RefusalOf((FrameType.Times, TimesRequest.OfGet(1, "b"u8).Encode), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop, "it tells whether anybody has read b");
        RefusalOf((FrameType.Explain, new ExplainRequest("b"u8.ToArray()).Encode), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
    }

    [Test]
    public void Everything_else_is_for_operators([Values(FrameType.ChangeTopology, FrameType.Export, FrameType.Repair, FrameType.EndConflict, FrameType.Tokens, FrameType.Drain)] FrameType type) =>
        RefusalOf((type, body => body.Advance(0)), AccessRole.Write).ShouldEndWith("use 'sudo kvctl' on the host of a node");

    [Test]
    public void Everybody_with_a_token_finds_the_nodes([Values(FrameType.Topology, FrameType.Status)] FrameType type) => RefusalOf((type, _ => { }), AccessRole.Monitor, "shop/").ShouldBe("");

    [Test]
    public void Only_known_secrets_get_in()
    {
        var cluster = ClusterWith(new AccessToken("t", AccessRole.Read) { Hash = AccessToken.HashOf(s_secret), EndsMs = 1_000 });
        Access.Of(cluster, s_secret, nowMs: 999).ShouldNotBeNull();
        Access.Of(cluster, s_secret, nowMs: 1_000).ShouldBeNull("it has ended");
        Access.Of(cluster, [1, 2, 4], nowMs: 0).ShouldBeNull();
        Access.Of(cluster, [], nowMs: 0).ShouldBeNull();
        Access.Of(cluster, cluster.Credentials!.Secret.Span, nowMs: 0).ShouldBeSameAs(Access.Member);
        Access.Of(cluster with { Topology = Topology.Form(1, 16, Clusters.Of(3)) }, [], nowMs: 0).ShouldBeSameAs(Access.Open);
    }

    private static string RefusalOf((FrameType Type, Action<FrameBuffer> Encode) request, AccessRole role, params string[] prefixes)
    {
        var token = new AccessToken("t", role) { Hash = AccessToken.HashOf(s_secret), Prefixes = [.. prefixes.Select(prefix => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(prefix))] };
        using var body = new FrameBuffer();
        request.Encode(body);
        return Access.Of(ClusterWith(token), s_secret, nowMs: 0)!.RefusalOf(request.Type, body.Written) ?? "";
    }

    private static ClusterFile ClusterWith(AccessToken token)
    {
        using var key = TlsKey.Draw();
        var first = Topology.Form(1, 16, Clusters.Of(3), isSecured: true);
        return new ClusterFile(first.Next(first.Members, tokens: [token]), key.Secret());
    }

    private static (FrameType, Action<FrameBuffer>) Get(params string[] keys) =>
        (FrameType.Get, body => GetRequest.Encode(body, ReadConsistency.Local, [.. keys.Select(key => new GetKey(Encoding.UTF8.GetBytes(key)))]));

    private static (FrameType, Action<FrameBuffer>) Put(params string[] keys) =>
        (FrameType.Write, body => WriteRequest.Encode(body, WriteMode.Strong, keys.Select(key => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes(key))).ToArray()));

    private static (FrameType, Action<FrameBuffer>) Scan(string prefix) => (FrameType.Scan, body => new ScanRequest { Prefix = Encoding.UTF8.GetBytes(prefix) }.Encode(body));
}
