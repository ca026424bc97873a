using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Tests.Daemon.Config;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.Etcd.EtcdClient;

namespace KvStore.Tests.Processes.Etcd;

/// <summary>The setting tls.client_ca_file. The file has only the root, and clients send their intermediate.</summary>
[TestFixture]
[Parallelizable]
internal sealed class ClientCertificateTests
{
    private const string Refused = "Unauthenticated: kvd: the client certificate";

    private PemFiles _authority = null!;
    private KvdCluster _cluster = null!;

    private string AuthorityPath => _authority.CertificatePath + ".ca";

    [OneTimeSetUp]
    public void Start()
    {
        _authority = new PemFiles();
        File.WriteAllText(AuthorityPath, _authority.Root);
        var variables = new Dictionary<string, string> { ["KVD_TLS__CLIENT_CA_FILE"] = AuthorityPath };
        _cluster = new KvdCluster(ClusterOptions.Etcd with { IsSecured = true, Variables = variables });
        _cluster.Secret("app.one", "--prefix", "{etcd}app/");
    }

    [OneTimeTearDown]
    public void Stop()
    {
        _cluster.Dispose();
        _authority.Dispose();
    }

    [Test]
    public async Task The_common_name_is_a_token_with_its_prefixes_and_its_end()
    {
        _cluster.Secret("app.two", "--prefix", "{etcd}two/");
        using var etcd = Connect(_authority, "app.two");
        await etcd.PutAsync("two/k", "v");
        (await RefusalOf(etcd.GetAsync("app/k"))).ShouldEndWith("permission denied");
        using var watch = (await etcd.WatchAsync(Watch("two/k"))).Stream;

        _cluster.Done("token", "revoke", "app.two");
        await Should.ThrowAsync<Exception>(watch.NextAsync());
        using var again = Connect(_authority, "app.two");
        (await RefusalOf(again.GetAsync("two/k"))).ShouldStartWith($"{Refused} names the token app.two, which is unknown, revoked or expired");
    }

    [Test]
    public async Task A_certificate_follows_an_update_of_its_token()
    {
        _cluster.Secret("updated", "--prefix", "{etcd}own/");
        using var etcd = Connect(_authority, "updated");
        (await RefusalOf(etcd.GetAsync("shared/k"))).ShouldEndWith("permission denied");
        _cluster.Done("token", "update", "updated", "--read-prefix", "{etcd}shared/");
        (await RefusalOf(etcd.PutAsync("shared/k"))).ShouldEndWith("permission denied");
        var (stream, created) = await etcd.WatchAsync(Watch("shared/k"));
        using var watch = stream;
        created.Canceled.ShouldBeFalse();

        _cluster.Done("token", "update", "updated", "--no-read-prefix");
        await MustBeDisconnectedAsync(watch.NextAsync());
        using var again = Connect(_authority, "updated");
        (await RefusalOf(again.GetAsync("shared/k"))).ShouldEndWith("permission denied");
    }

    [TestCase("system:node:a", "system_3Anode_3Aa")]
    [TestCase("Jörg ~@b", "J_C3_B6rg_20_7E_40b")]
    public async Task A_common_name_with_other_characters_has_a_token_that_the_refusal_names(string name, string token)
    {
        using var etcd = Connect(_authority, name);
        (await RefusalOf(etcd.GetAsync("app/k"))).ShouldStartWith($"{Refused} names the token {token}, which");
        _cluster.Secret(token, "--prefix", "{etcd}app/");
        await etcd.PutAsync("app/k");
    }

    [Test]
    public async Task Other_certificates_are_refused_with_the_reason()
    {
        using var stranger = new PemFiles();
        using var foreign = Connect(stranger, "app.one");
        using var expired = Connect(_authority, "app.one", days: -1);
        using var unknown = Connect(_authority, "app.none");
        using var none = Connect(null, "");
        (await RefusalOf(foreign.GetAsync("app/k"))).ShouldBe($"{Refused} is refused: no CA in tls.client_ca_file has signed it");
        (await RefusalOf(expired.GetAsync("app/k"))).ShouldStartWith($"{Refused} is refused: it or its CA has expired");
        (await RefusalOf(unknown.GetAsync("app/k"))).ShouldStartWith($"{Refused} names the token app.none");
        (await RefusalOf(none.GetAsync("app/k"))).ShouldEndWith("user name is empty");

        await foreign.LogInAsync("password", _cluster.Secret("password", "--prefix", "{etcd}app/"));
        await foreign.PutAsync("app/k");
    }

    [Test]
    public async Task A_node_reads_the_file_again_when_it_changes()
    {
        using var next = new PemFiles();
        await File.WriteAllTextAsync(AuthorityPath + ".new", _authority.Root + next.Root);
        File.Move(AuthorityPath + ".new", AuthorityPath, overwrite: true);
        await Eventually.HoldsAsync(async () =>
        {
            using var etcd = Connect(next, "app.one");
            return await SucceedsAsync(etcd.GetAsync("app/k"));
        });
    }

    private EtcdClient Connect(PemFiles? issuer, string name, int days = 7)
    {
        var options = new SslClientAuthenticationOptions { CertificateChainPolicy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust } };
        options.CertificateChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        options.CertificateChainPolicy.CustomTrustStore.ImportFromPem(_cluster.OutputOf("cluster", "ca"));
        if (issuer is not null)
        {
            issuer.Renew(days: days, name: name);
            options.ClientCertificateContext = SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPem(issuer.Leaf, issuer.Key), [X509Certificate2.CreateFromPem(issuer.Intermediate)], offline: true);
        }

        return new EtcdClient(_cluster.EtcdUrl(0).Replace("http:", "https:"), new SocketsHttpHandler { UseProxy = false, SslOptions = options });
    }
}
