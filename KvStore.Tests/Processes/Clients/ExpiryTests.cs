using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Daemon.Listeners;
using KvStore.Tests.Chaos.Nodes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>Tokens and certificates that expire on real nodes.</summary>
[Parallelizable]
internal sealed class ExpiryTests
{
    [Test]
    public void A_rotation_renews_an_expired_token_but_not_its_secret()
    {
        using var cluster = new KvdCluster(ClusterOptions.Secured);
        var old = cluster.OutputOf("token", "create", "shop", "--expires", "1s", "--all-keys");
        Eventually.Holds(() => Kvctl.Run(old, "put", "k", "v").ExitCode == 7);
        Eventually.Holds(() => cluster.Operate("token", "rotate", "shop", "--finish"), refusal => refusal.Error.Contains("expired at"));
        cluster.Operate("token", "rotate", "shop").Error.ShouldContain("--expires 90d");
        var renewed = cluster.OutputOf("token", "rotate", "shop", "--expires", "1h");
        KvdCluster.Retry(() => renewed, ["put", "k", "v"]).ExitCode.ShouldBe(0);
        Kvctl.Run(old, "put", "k", "v").ExitCode.ShouldBe(7);

        cluster.Done("token", "rotate", "shop").Error.ShouldContain("still expires at");
        var stored = ClusterFile.Read(new OsFileSystem(), cluster.Nodes[0].DataDirectory)!.Topology.Tokens!.Value.Single(token => token.Name == "shop");
        (stored.EndsMs - stored.IssuedMs).ShouldBeInRange(3_500_000UL, 3_700_000UL);
    }

    [Test]
    [Slow]
    public void Tokens_follow_clocks_that_were_ahead_and_are_corrected()
    {
        using var cluster = new KvdCluster(ClusterOptions.Static);
        var clocks = ClockShim.For(ClockShim.Build(cluster.PathOf("")), cluster.PathOf(""), "all");
        foreach (var (name, value) in clocks.Environment) cluster.Variables[name] = value;
        var token = cluster.Start().OutputOf("token", "create", "shop", "--expires", "10d", "--all-keys");

        clocks.Set((int)TimeSpan.FromDays(20).TotalMilliseconds);
        Eventually.Holds(() => Kvctl.Run(token, "get", "k").ExitCode == 7);
        Eventually.Holds(() => cluster.Operate("check"), check => check.Out.Contains("shop expired at"));
        cluster.DoneEventually("put", "k", "v");
        clocks.Set(0);

        Eventually.Holds(() => cluster.Operate("check"), check => check.Out.Contains(" late") && !check.Out.Contains("shop"));
        KvdCluster.Retry(() => token, "get", "k").Out.ShouldBe("v\n");
        var brief = cluster.OutputOf("token", "create", "brief", "--expires", "1h", "--all-keys");
        KvdCluster.Retry(() => brief, "get", "k");
        clocks.Set((int)TimeSpan.FromHours(2).TotalMilliseconds);
        Eventually.Holds(() => Kvctl.Run(brief, "get", "k").ExitCode == 7);
    }

    [TestCase(null)]
    [TestCase(20_000L)]
    public void A_clock_that_is_unknown_or_at_1970_revives_no_token(long? clockMs) =>
        TokenTime.Of(clockMs, logMs: 1_800_000_000_000).ShouldBe(1_800_000_000_000UL);

    [Test]
    public void Check_and_doctor_name_a_certificate_until_it_is_renewed()
    {
        var file = Path.GetTempFileName();
        WriteCertificate(file, daysLeft: 13);
        var variables = new Dictionary<string, string> { ["KVD_TLS__CERT_FILE"] = file, ["KVD_TLS__KEY_FILE"] = file };
        using var cluster = new KvdCluster(ClusterOptions.Api with { IsSecured = true, Variables = variables });
        Eventually.Holds(() => cluster.Operate("check"), check => check.ExitCode == 1 && check.Out.Contains("tls.cert_file of n2 expires at"));
        cluster.Operate("doctor").Out.ShouldContain("tls.cert_file");
        WriteCertificate(file, daysLeft: 15);
        Eventually.Holds(() => cluster.Operate("check"), check => check.Out.Contains("nodes_up=3") && !check.Out.Contains("certificate"));
        File.Delete(file);
    }

    private static void WriteCertificate(string path, int daysLeft)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var end = DateTimeOffset.UtcNow.AddDays(daysLeft);
        using var certificate = new CertificateRequest("CN=kvd", key, HashAlgorithmName.SHA256).CreateSelfSigned(end.AddDays(-90), end);
        File.WriteAllText(path, $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}");
    }
}
