using System.Text;
using System.Text.RegularExpressions;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Listeners;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using KvStore.Tests.Rollouts;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>What a principal may do, for each kind of request.</summary>
internal sealed partial class AuthorizationTests
{
    private const string Denied = "permission denied: the token t may only ";
    private const string OnlyReadsShop = Denied + "read keys that begin with shop/";

    [TestCase(AccessRole.Monitor, Denied + "see the cluster status")]
    [TestCase(AccessRole.Read, "")]
    [TestCase(AccessRole.Write, "")]
    public void A_get_needs_the_role_to_read(AccessRole role, string refusal) => RefusalOf(Get("a", "shop/1"), role).ShouldBe(refusal);

    [TestCase(AccessRole.Read, Denied + "read")]
    [TestCase(AccessRole.Write, "")]
    public void A_write_needs_the_role_to_write(AccessRole role, string refusal) => RefusalOf(Put("a"), role).ShouldBe(refusal);

    [Test]
    public void Every_key_of_a_request_must_have_an_allowed_prefix()
    {
        RefusalOf(Get("shop/1", "shop/2"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Get("shop/1", "shop"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
        RefusalOf(Put("shop/1", "b"), AccessRole.Write, "a", "shop/").ShouldBe(Denied + "read and write keys that begin with a or shop/");
        RefusalOf(Scan("shop/7"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Scan("sho"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop, "it would show other keys, too");
        RefusalOf(Leases("shop/7"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Leases("sho"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
        RefusalOf(Leases(""), AccessRole.Monitor).ShouldStartWith(Denied);
        RefusalOf(Times(TimesRequest.OfWrite(1, 7)), AccessRole.Read, "shop/").ShouldBe("", "only the writer knows the index");
        RefusalOf(Times(TimesRequest.OfGet(1, "b"u8)), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop, "it tells whether a client has read b");
        RefusalOf((FrameType.Explain, RandomMessages.Bytes(new ExplainRequest("b"u8.ToArray()).Encode)), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
    }

    [Test]
    public void Watches_histories_and_sizes_need_their_whole_prefix([Values("shop/", "shop/7", "sho", "", "mail/")] string text)
    {
        var prefix = BytesOf(text);
        var poll = new ChangesRequest { Prefix = prefix, PartitionCount = 16, Watcher = 1, Positions = [] };
        var outline = new KeyHistoryRequest(HistoryScope.Prefix, prefix) { OmitsValues = true };
        (FrameType, byte[])[] requests =
        [
            (FrameType.Changes, RandomMessages.Bytes(poll.Encode)),
            (FrameType.KeyHistory, RandomMessages.Bytes(outline.Encode)),
            (FrameType.Sizes, RandomMessages.Bytes(new SizesRequest(0, prefix).Encode)),
        ];

        requests.Select(request => RefusalOf(request, AccessRole.Read, "shop/")).Distinct()
            .ShouldBe([text.StartsWith("shop/", StringComparison.Ordinal) ? "" : OnlyReadsShop]);
    }

    [Test]
    public void A_snapshot_needs_a_backup_token_for_all_keys(
        [Values(FrameType.Export, FrameType.Cut, FrameType.Tokens)] FrameType type)
    {
        RefusalOf((type, []), AccessRole.Backup).ShouldBe("");
        RefusalOf((type, []), AccessRole.Backup, "shop/").ShouldStartWith(Denied);
    }

    [Test]
    public void A_service_reports_only_on_prefixes_that_it_may_read()
    {
        RefusalOf(Report("shop/env/"), AccessRole.Read, "shop/").ShouldBe("");
        RefusalOf(Report("shop/env/", "mail/"), AccessRole.Read, "shop/").ShouldBe(OnlyReadsShop);
        RefusalOf(Report("shop/"), AccessRole.Monitor).ShouldStartWith(Denied);

        static (FrameType, byte[]) Report(params string[] prefixes) =>
            (FrameType.ServiceReport, RandomMessages.Bytes(Reports.Of(1, prefixes).Encode));
    }

    [TestCase("{shop}/", "shop/a", "{shop}/a")]
    [TestCase("{shop}/", "{{shop}}/{a}", "{shop}/{a}")]
    [TestCase("{shop}", "{{shop}}/a", "{shop}/a")]
    [TestCase("shop/", "{shop}/a", "shop/a")]
    [TestCase("{shop}/", "shop/}", "{shop}/}")]
    [TestCase("{shop}/", "shop", null)]
    [TestCase("{shop}/", "shops/a", null)]
    [TestCase("{", "a", null)]
    public void A_key_that_differs_only_by_braces_gets_its_spelling(string prefix, string key, string? right)
    {
        foreach (var request in new[] { Get("other/", key), Put("other/", key), Scan(key), Leases(key) })
        {
            var refusal = RefusalOf(request, AccessRole.Write, "other/", prefix);
            if (right is null) refusal.ShouldEndWith(prefix);
            else refusal.ShouldContain($". Only the braces differ: write '{right}', not '{key}'");
        }
    }

    [Test]
    public void Of_all_operations_a_read_prefix_allows_only_a_check([Values] WriteKind kind)
    {
        var token = PrincipalOf(AccessRole.Write, "a/").Token! with { ReadPrefixes = [BytesOf("{b}/")] };
        var isCheck = kind == WriteKind.Check;
        (FaultOf("{b}/k") is null).ShouldBe(isCheck);
        FaultOf("b/k").ShouldNotBeNull().Contains("braces", StringComparison.Ordinal).ShouldBe(isCheck);

        string? FaultOf(string key)
        {
            WriteOperation[] operations = [new(WriteKind.Put, BytesOf("a/k")), new(kind, BytesOf(key))];
            var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Strong, operations));
            return Authorization.FaultOf(new Principal(Identity.Token, "h", token), FrameType.Write, body)?.Message;
        }
    }

    [TestCase("{etcd}a/", "{etcd}a0", true)]
    [TestCase("{etcd}a/", "{etcd}a1", false)]
    [TestCase("{etcd}a", "{etcd}a0", false)]
    public void History_needs_one_prefix_with_the_whole_range(string start, string end, bool isAllowed)
    {
        var request = new HistoryRequest(new KeyRange(Encoding.UTF8.GetBytes(start), Encoding.UTF8.GetBytes(end)), 1);
        (RefusalOf((FrameType.History, RandomMessages.Bytes(request.Encode)), AccessRole.Write, "{etcd}a/") == "").ShouldBe(isAllowed);
    }

    [Test]
    public void A_reader_gets_no_history_with_values([Values] bool omitsValues)
    {
        var allowed = Enum.GetValues<HistoryScope>().Where(scope =>
        {
            var request = new KeyHistoryRequest(scope, BytesOf("shop/")) { OmitsValues = omitsValues };
            var body = RandomMessages.Bytes(request.Encode);
            return RefusalOf((FrameType.KeyHistory, body), AccessRole.Read, "shop/") == "";
        });
        allowed.ShouldBe(omitsValues
            ? [HistoryScope.Key, HistoryScope.Prefix, HistoryScope.Deleted, HistoryScope.Policies]
            : [HistoryScope.Policies]);
    }

    [Test]
    public void No_client_sends_the_calls_that_the_etcd_listener_has_authorized([Values(FrameType.EtcdRead, FrameType.EtcdWrite)] FrameType type) =>
        RefusalOf((type, []), AccessRole.Write).ShouldBe("etcd calls come only through the etcd listener");

    [Test]
    public void Everything_else_is_for_operators(
        [Values(FrameType.ChangeTopology, FrameType.Export, FrameType.Repair, FrameType.EndConflict, FrameType.Tokens, FrameType.Drain)] FrameType type) =>
        RefusalOf((type, []), AccessRole.Write).ShouldEndWith("use 'sudo kvctl' on the host of a node");

    [Test]
    public void Every_token_may_find_and_verify_the_nodes([Values(FrameType.Topology, FrameType.Status, FrameType.CaCertificates)] FrameType type) =>
        RefusalOf((type, []), AccessRole.Monitor, "shop/").ShouldBe("");

    [Test]
    public void No_client_changes_the_secrets([Values(Identity.Anonymous, Identity.Operator, Identity.Member)] Identity identity) =>
        Authorization.FaultOf(new Principal(identity, "test"), FrameType.ChangeTopology, [14, 0]).ShouldNotBeNull().Code.ShouldBe(KvError.Unauthorized);

    [TestCase(Identity.Anonymous, 254)]
    [TestCase(Identity.Operator, 254)]
    [TestCase(Identity.Member, 254)]
    [TestCase(Identity.Listener, 256)]
    [TestCase(Identity.Probe, 0)]
    [TestCase(Identity.Token, 0)]
    [TestCase(Identity.Node, 0, Description = "peers forward on their own links, so a listener cannot claim to be one")]
    public void A_principal_without_a_token_may_send_all_types_or_none(Identity identity, int allowed) => AllowedTypes(identity).Count.ShouldBe(allowed);

    [Test]
    public void A_joining_node_may_only_apply() => AllowedTypes(Identity.Joining).ShouldBe([(FrameType)PeerFrame.JoinApplication]);

    [Test]
    public void A_request_whose_keys_cannot_be_read_is_refused() =>
        Authorization.FaultOf(PrincipalOf(AccessRole.Write), FrameType.Write, [2, 0, 1]).ShouldNotBeNull().Code.ShouldBe(KvError.InvalidRequest);

    [Test]
    public void An_allowed_get_or_write_allocates_nothing()
    {
        var principal = PrincipalOf(AccessRole.Write, "a", "shop/");
        var (get, put) = (Get("shop/1", "a"), Put("shop/1", "a"));
        AreAllowed().ShouldBeTrue();
        var before = GC.GetAllocatedBytesForCurrentThread();
        var allowed = AreAllowed();
        (GC.GetAllocatedBytesForCurrentThread() - before, allowed).ShouldBe((0L, true));

        bool AreAllowed() => Authorization.FaultOf(principal, get.Type, get.Body) is null && Authorization.FaultOf(principal, put.Type, put.Body) is null;
    }

    /// <summary>With one of these names, a listener could serve a request without <see cref="IListenerHost.Handle"/>.</summary>
    [Test]
    public void No_listener_reaches_the_node_past_the_authorization()
    {
        var files = SourceFiles.With(".cs").Where(file => file.Path.StartsWith("KvStore.Daemon/Listeners/", StringComparison.Ordinal)).ToList();
        files.Count.ShouldBeGreaterThan(10);
        files.Where(file => file.Lines.Any(line => NodeName().IsMatch(line.Text.Split("//")[0]))).Select(file => file.Path).ShouldBeEmpty();
    }

    private static List<FrameType> AllowedTypes(Identity identity) =>
        [.. Enumerable.Range(0, 256).Select(type => (FrameType)type).Where(type => Authorization.FaultOf(new Principal(identity, "h"), type, []) is null)];

    private static string RefusalOf((FrameType Type, byte[] Body) request, AccessRole role, params string[] prefixes) =>
        Authorization.FaultOf(PrincipalOf(role, prefixes), request.Type, request.Body)?.Message ?? "";

    private static Principal PrincipalOf(AccessRole role, params string[] prefixes) =>
        new(Identity.Token, "h", new AccessToken("t", role) { Hash = AccessToken.HashOf([1]), Prefixes = [.. prefixes.Select(BytesOf)] });

    private static ReadOnlyMemory<byte> BytesOf(string text) => Encoding.UTF8.GetBytes(text);

    private static (FrameType Type, byte[] Body) Get(params string[] keys) =>
        (FrameType.Get, RandomMessages.Bytes(body => GetRequest.Encode(body, ReadConsistency.Local, [.. keys.Select(key => new GetKey(BytesOf(key)))])));

    private static (FrameType Type, byte[] Body) Put(params string[] keys)
    {
        var operations = keys.Select(key => new WriteOperation(WriteKind.Put, BytesOf(key))).ToArray();
        return (FrameType.Write, RandomMessages.Bytes(body => WriteRequest.Encode(body, WriteMode.Strong, operations)));
    }

    private static (FrameType, byte[]) Scan(string prefix) => (FrameType.Scan, RandomMessages.Bytes(new ScanRequest { Prefix = BytesOf(prefix) }.Encode));

    private static (FrameType, byte[]) Leases(string prefix) => (FrameType.Leases, RandomMessages.Bytes(new LeasesRequest(0, BytesOf(prefix)).Encode));

    private static (FrameType, byte[]) Times(TimesRequest request) => (FrameType.Times, RandomMessages.Bytes(request.Encode));

    [GeneratedRegex(@"\b(Coordinator|KvNode|SubmitTo|NodeHost|NodeLifecycle|MembershipHandler|IPeerListener)\b")]
    private static partial Regex NodeName();
}
