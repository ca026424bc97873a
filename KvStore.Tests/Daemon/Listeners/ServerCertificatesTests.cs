using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Ring;
using KvStore.Daemon.Config;
using KvStore.Daemon.Listeners.Certificates;
using KvStore.Tests.Daemon.Config;
using KvStore.Tests.Ring;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ServerCertificatesTests
{
    private static readonly KvdConfig s_config = KvdConfig.Load(new ConfigSources { File = "/dev/null", Flags = [new("--name", "n1")] });

    /// <summary>Operators keep the certificate in files, so no release may change its key or its subject.</summary>
    [Test]
    public void The_CA_is_a_fixed_function_of_the_secret()
    {
        const string keyId = "87927E117A77193A549B9D770C353CEA3B2B0AE3";
        AuthoritiesOf(ClusterOf(1, "a.example")).ShouldBe([($"CN=kvd CA {keyId[..16]}", keyId)]);
        AuthoritiesOf(ClusterOf(1, "b.example")).ShouldBe(AuthoritiesOf(ClusterOf(1, "a.example")));
        AuthoritiesOf(ClusterOf(2, "a.example")).Single().KeyId.ShouldNotBe(keyId);
    }

    [Test]
    public async Task The_certificate_names_this_host_the_members_and_the_configured_names()
    {
        var cluster = ClusterOf(1, "A.example");
        using var certificates = new ServerCertificates(
            s_config with { TlsNames = ["*.kv.example", "fd00::9", "-a_b--c-"] }, () => cluster, new CollectedLog());
        foreach (var name in (string[])["localhost", "127.0.0.1", "::1", "n1", "n3", "a.example", "10.0.0.2", "fd00::3", "eu.kv.example", "fd00::9"])
            (await VerifiesAsync(certificates.Current(), CertificateAuthority.PemOf(cluster), name)).ShouldBeTrue(name);
        (await VerifiesAsync(certificates.Current(), CertificateAuthority.PemOf(cluster), "b.example")).ShouldBeFalse();
        (await VerifiesAsync(certificates.Current(), CertificateAuthority.PemOf(cluster), "0.0.0.0")).ShouldBeFalse();
    }

    [Test]
    public async Task The_certificate_follows_the_bootstrap_the_members_and_a_key_rotation()
    {
        ClusterFile? cluster = null;
        var source = new IssuedCertificate(s_config, () => cluster, () => [], () => Task.FromResult<string[]>([]));
        var (older, newer) = (CertificateAuthority.PemOf(ClusterOf(1, "a.example")), CertificateAuthority.PemOf(ClusterOf(2, "a.example")));
        (await VerifiesAsync(source.Current(), older, "localhost")).ShouldBeFalse();
        cluster = ClusterOf(1, "a.example");
        (await VerifiesAsync(source.Current(), older, "a.example")).ShouldBeTrue();
        cluster = ClusterOf(1, "b.example");
        var before = source.Current();
        (await VerifiesAsync(before, older, "b.example")).ShouldBeTrue();
        (await VerifiesAsync(before, older, "a.example")).ShouldBeFalse();

        cluster = cluster with { Topology = cluster.Topology.Next(cluster.Topology.Members, secrets: [SecretOf(1), SecretOf(2)]) };
        AuthoritiesOf(cluster).ShouldBe([.. AuthoritiesOf(ClusterOf(1, "a.example")), .. AuthoritiesOf(ClusterOf(2, "a.example"))]);
        source.Current().ShouldBeSameAs(before);
        cluster = cluster with { Topology = cluster.Topology.Next(cluster.Topology.Members, secrets: [SecretOf(2)]) };
        (await VerifiesAsync(source.Current(), older + newer, "b.example")).ShouldBeTrue();
        (await VerifiesAsync(source.Current(), older, "b.example")).ShouldBeFalse();
    }

    [Test]
    public void A_handshake_does_not_wait_for_the_resolver()
    {
        var resolver = new TaskCompletionSource<string[]>();
        string[] local = ["10.0.0.7"];
        var source = new IssuedCertificate(s_config, () => null, () => local, () => resolver.Task);
        local = ["10.0.0.8", "not a name", "12345"];
        var refresh = source.RefreshAsync();
        source.Current().TargetCertificate.MatchesHostname("10.0.0.8").ShouldBeTrue();
        resolver.SetResult(["n1.corp.example"]);
        Eventually.Holds(() => refresh.IsCompleted, Eventually.Promptly);
        source.Current().TargetCertificate.MatchesHostname("n1.corp.example").ShouldBeTrue();
    }

    [Test]
    public async Task The_operators_certificate_is_sent_with_its_chain_and_follows_the_files()
    {
        using var pem = new PemFiles();
        using var certificates = new ServerCertificates(
            s_config with { TlsCertFile = pem.CertificatePath, TlsKeyFile = pem.KeyPath }, () => null, new CollectedLog());
        (await VerifiesAsync(certificates.Current(), pem.Root, "kv.example")).ShouldBeTrue();
        pem.Renew(RSA.Create(2048));
        await Eventually.HoldsAsync(() => certificates.Current().TargetCertificate.ExportCertificatePem() == pem.Leaf.TrimEnd());
        (await VerifiesAsync(certificates.Current(), pem.Root, "kv.example")).ShouldBeTrue();
    }

    [Test]
    public void Different_certificates_of_one_CA_have_different_serial_numbers()
    {
        using var one = X509Certificate2.CreateFromPem(CertificateAuthority.PemOf(ClusterOf(1, "a.example")));
        using var other = X509Certificate2.CreateFromPem(CertificateAuthority.PemOf(ClusterOf(1, "a.example")));
        one.SerialNumber.ShouldNotBe(other.SerialNumber);
    }

    [Test]
    public async Task A_broken_file_keeps_the_last_certificate_and_is_logged_once()
    {
        using var pem = new PemFiles();
        var log = new CollectedLog();
        var source = new OperatorCertificate(pem.CertificatePath, pem.KeyPath, log);
        var good = source.Current();
        File.Delete(pem.KeyPath);
        await source.RefreshAsync();
        log.Messages.ShouldNotContain(message => message.StartsWith("Error", StringComparison.Ordinal), "a renewal may be in progress");
        for (var i = 0; i < 3; i++) await source.RefreshAsync();
        log.Messages.Where(message => message.StartsWith("Error", StringComparison.Ordinal)).ShouldHaveSingleItem().ShouldContain(pem.KeyPath);
        source.Current().ShouldBeSameAs(good);
        Should.Throw<ConfigException>(() => new OperatorCertificate(pem.CertificatePath, pem.KeyPath, log));

        pem.Renew(days: -1);
        for (var i = 0; i < 3; i++) await source.RefreshAsync();
        source.Current().ShouldNotBeSameAs(good);
        log.Messages.Count(message => message.Contains("expired at", StringComparison.Ordinal)).ShouldBe(1);
    }

    private static (string Subject, string? KeyId)[] AuthoritiesOf(ClusterFile cluster)
    {
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPem(CertificateAuthority.PemOf(cluster));
        return [.. authorities.Select(ca => (ca.Subject, new X509SubjectKeyIdentifierExtension(ca.PublicKey, critical: false).SubjectKeyIdentifier))];
    }

    private static byte[] SecretOf(byte number) => [.. Enumerable.Repeat(number, ClusterFile.SecretBytes)];

    private static ClusterFile ClusterOf(byte secret, string firstHost)
    {
        string[] hosts = [firstHost, "10.0.0.2", "[fd00::3]"];
        var members = Clusters.Of(3).Select((member, i) => member with { Name = $"n{i + 1}", Address = $"{hosts[i]}:7400" });
        return new ClusterFile(Topology.Form(1, 16, [.. members], isSecured: true), SecretOf(secret));
    }

    /// <summary>Whether a client that trusts only these CAs completes a handshake.</summary>
    private static async Task<bool> VerifiesAsync(SslStreamCertificateContext shown, string authorities, string host)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPem(authorities);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var caller = new TcpClient();
        await caller.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var accepted = await listener.AcceptTcpClientAsync();
        await using var server = new SslStream(accepted.GetStream());
        await using var client = new SslStream(caller.GetStream());
        var answer = server.AuthenticateAsServerAsync(new SslServerAuthenticationOptions { ServerCertificateContext = shown });
        try
        {
            await client.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = host, CertificateChainPolicy = policy });
            await answer;
            return true;
        }
        catch (AuthenticationException)
        {
            caller.Close();
            await answer.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return false;
        }
    }
}
