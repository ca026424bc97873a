using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Ctl;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Tests.Processes.Api;
using KvStore.Tests.Processes.Etcd;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Security;

/// <summary>Tokens and invitations give no more than was asked.</summary>
[Parallelizable]
internal sealed class CredentialTests
{
    private const string Deleted = "q8Zr2vLx0Pw";

    private KvdCluster _cluster = null!;

    [OneTimeSetUp]
    public void Start() => _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true });

    [OneTimeTearDown]
    public void Stop() => _cluster.Dispose();

    [TestCase("reader", "--role read --prefix {reader}/")]
    [TestCase("beside", "--prefix other/ --read-prefix {beside}/")]
    [TestCase("vault", "--role backup")]
    public async Task Past_values_need_the_right_to_write(string name, string rights)
    {
        var (prefix, key) = ($"{{{name}}}/", $"{{{name}}}/k");
        Run($"put {key} {Deleted}");
        var id = _cluster.Done("delete", "--prefix", prefix, "--yes", "--json").Last.GetProperty("change_id");
        var (reader, writer) = (Run($"token create {name} {rights}"), _cluster.TokenFor($"{name}-writer", prefix));
        string[] commands =
        [
            $"history show {key} --json", $"history show --prefix {prefix} --json", $"rollback {key} --plan",
            $"undo {id} --prefix {prefix} --plan",
        ];
        foreach (var words in commands.Select(command => command.Split(' ')))
        {
            Kvctl.Run(writer, words).ExitCode.ShouldBe(0, words[0]);
            var refused = Kvctl.Run(reader, words);
            refused.ExitCode.ShouldBe(ExitCode.Unauthorized, $"{refused}");
            $"{refused}".ReplaceLineEndings(" ").ShouldContain("Past values need the right to write");
        }

        Kvctl.Run(reader, "get", key, "--at", "1s").ExitCode.ShouldBe(ExitCode.Unauthorized);
        Kvctl.Run(reader, "history", "list", prefix).ExitCode.ShouldBe(0);
        using var http = _cluster.Client(0, reader);
        var escaped = Uri.EscapeDataString(key);
        foreach (var target in (string[])[$"history/{escaped}?", $"history?prefix={escaped}&", $"undo?key={escaped}&"])
            (await http.SendAsync($"GET /v1/{target}timeout=30s")).Expect(403);
        var outline = await http.SendAsync($"GET /v1/history/{escaped}?keys_only", null, "Kvd-Manual: true");
        outline.Expect(200).Lines.Length.ShouldBe(2);
        outline.Text.ShouldNotContain(Deleted);
    }

    [Test]
    public async Task A_reader_of_etcd_keys_sees_only_the_revisions_since_it_may_read_them()
    {
        using var writer = await _cluster.Etcd().LogInAsync("old", _cluster.Secret("old", "--prefix", "{etcd}"));
        await writer.PutAsync("e/kept", "same");
        var before = await writer.PutAsync("e/k", Deleted);
        var created = await writer.PutAsync("e/k", "first");
        var line = Run("token create new --role read --prefix {etcd}e/");
        using var reader = await _cluster.Etcd(1).LogInAsync("new", line.Split(':', '@')[2]);
        await writer.PutAsync("e/k", "second");

        (await writer.GetAsync("e/k", before)).ShouldBe(Deleted);
        (await RefusalOf(reader.GetAsync("e/k", before))).ShouldEndWith("has been compacted");
        var nested = new TxnRequest { Success = { Op(new TxnRequest { Success = { Op(Range("e/*", before)) } }) } };
        (await RefusalOf(reader.SendAsync(nested))).ShouldEndWith("has been compacted");
        (await reader.GetAsync("e/k", created)).ShouldBe("first");
        (await reader.GetAsync("e/kept", before)).ShouldBe("same");
        foreach (var from in (long[])[before, created, created + 1])
        {
            using var stream = (await reader.WatchAsync(Watch("e/*", from))).Stream;
            var next = await stream.NextAsync();
            (next.CompactRevision, next.Events.Count).ShouldBe(from > created ? (0, 1) : (created + 1, 0));
        }

        Kvctl.Run(line, "get", "{etcd}e/k", "--at", $"{before}").ExitCode.ShouldBe(ExitCode.Unauthorized);
        Kvctl.Run(line, "watch", "{etcd}e/", "--from", $"{before}").ExitCode.ShouldBe(ExitCode.Unauthorized);
    }

    [TestCase("unscoped")]
    [TestCase("unscoped --role read")]
    [TestCase("unscoped --if-absent")]
    [TestCase("anybody")]
    public void A_new_token_needs_a_scope(string words)
    {
        var refused = _cluster.Operate(["token", "create", .. words.Split(' ')]);
        refused.ExitCode.ShouldBe(ExitCode.Usage);
        refused.Error.ShouldContain("--prefix PREFIX, or --all-keys");
        Run("token list").ShouldNotContain(words.Split(' ')[0]);
    }

    [Test]
    public void A_playbook_finds_its_token_for_all_keys_without_a_scope()
    {
        var line = Run("token create wide --all-keys");
        Kvctl.Run(line, "put", "anywhere", "v").ExitCode.ShouldBe(0);
        Run("token create wide --if-absent --json").ShouldContain("\"changed\":false");
    }

    [Test]
    public void A_revoked_secret_is_neither_derived_nor_restored_again()
    {
        const string playbook = "token create billing --prefix billing/ --if-absent --secret-file ";
        var (file, snapshot) = (_cluster.NewSecret("tokens.secret"), _cluster.PathOf("tokens.snapshot"));
        var leaked = Run(playbook + file);
        Run("token create anybody --role monitor");
        Run($"snapshot save {snapshot}");
        foreach (var name in (string[])["billing", "anybody"]) Run($"token revoke {name}");

        ErrorOf(playbook + file).ShouldMatch("was revoked.*a new file from 'kvctl cluster new-secret'");
        foreach (var option in (string[])[" --plan", ""])
            ErrorOf($"snapshot restore {snapshot} --only-token billing{option}").ShouldContain("was revoked");
        var said = _cluster.Done("snapshot", "restore", snapshot, "--merge", "--tokens");
        said.Error.ShouldContain("billing is left out");
        said.Out.ShouldNotContain("Tokens restored");
        Run("token list").ShouldNotMatch("billing|anybody");

        Kvctl.Run(Run(playbook + _cluster.NewSecret("billing.secret")), "scan", "billing/").ExitCode.ShouldBe(0);
        Kvctl.Run(leaked, "scan", "billing/").ExitCode.ShouldBe(ExitCode.Unauthorized);
        Run("token create anybody --role monitor");
        Run("token revoke anybody");
    }

    [Test]
    public void A_revoked_secret_stays_revoked_in_a_restored_cluster()
    {
        var (file, snapshot) = (_cluster.NewSecret("old.secret"), _cluster.PathOf("revoked.snapshot"));
        string[] PlaybookOf(string name) => ["token", "create", name, "--prefix", "a/", "--secret-file", file];
        foreach (var name in (string[])["early", "late"])
        {
            _cluster.Done(PlaybookOf(name));
            Run($"token revoke {name}");
        }

        Run($"snapshot save {snapshot}");
        using var restored = new KvdCluster(ClusterOptions.Secured);
        restored.Done(PlaybookOf("early"));
        restored.Done(PlaybookOf("innocent"));
        restored.Done("snapshot", "restore", snapshot).Error.ShouldContain("the token early is revoked");
        restored.OutputOf("token", "list").ShouldStartWith("innocent");
        restored.Operate(PlaybookOf("late")).Error.ShouldContain("was revoked");
    }

    [Test]
    public void A_secret_in_an_argument_is_refused()
    {
        var line = _cluster.TokenFor("web");
        var refused = new ProcessRunner(KvdBinary.Ctl, "--endpoints", line, "put", "web/k", "v").Run();
        refused.ExitCode.ShouldBe(ExitCode.Usage);
        refused.Error.ShouldContain("--token-file, or put it into KVCTL_ENDPOINTS");
        Kvctl.Run(line, "get", "web/k", "--quorum").ExitCode.ShouldBe(3);
        ErrorOf($"cluster join {Invite()}").ShouldContain("pass it on standard input");
    }

    [Test]
    public async Task An_invitation_does_not_get_the_cluster_file_in_the_name_of_a_member()
    {
        Invitation.TryParse(Invite(), out var invitation).ShouldBeTrue();
        await using var client = await KvClient.ConnectAsync(_cluster["n2"].LocalSocket);
        var member = await client.Admin.StatusAsync(_cluster["n2"].LocalSocket);
        var application = new JoinApplication
        {
            Proof = invitation.Proof,
            Incarnation = member.Incarnation,
            Name = member.Name,
            Address = member.Address,
        };
        var members = MemberClient.OverSockets(new PeerTimeouts(10_000));
        var refusal = await Should.ThrowAsync<KvException>(() => members.ApplyAsync(
            $"{invitation.Host}", new Hello { Incarnation = 1 }, application, TimeSpan.FromSeconds(30),
            new Credentials(invitation.Key!.Value, default), CancellationToken.None));
        refusal.Message.ShouldContain("has admitted all the nodes");
    }

    private string Invite() => _cluster.Done("cluster", "invite", "--json").Json.GetProperty("invitation").GetString()!;

    private string Run(string command) => _cluster.OutputOf(command.Split(' '));

    private string ErrorOf(string command)
    {
        var result = _cluster.Operate(command.Split(' '));
        result.ExitCode.ShouldNotBe(0, command);
        return result.Error.ReplaceLineEndings(" ");
    }
}
