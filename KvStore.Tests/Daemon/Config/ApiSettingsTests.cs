using KvStore.Daemon.Config;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Config;

internal sealed class ApiSettingsTests
{
    [Test]
    public void The_listener_is_off_without_an_address()
    {
        var config = Load();
        (config.Api, config.ApiOn, config.TlsCertFile, config.TlsKeyFile).ShouldBe((null, null, null, null));
        config.ApiMayBeOpen.ShouldBeTrue();
    }

    [TestCase("localhost:7402", true)]
    [TestCase("[::1]:7402", true)]
    [TestCase("0.0.0.0:7402", false)]
    [TestCase("10.1.2.3:7402", false)]
    public void Only_a_listener_on_loopback_may_serve_an_open_cluster(string address, bool mayBeOpen)
    {
        var config = Load($"KVD_API__LISTEN={address}");
        (config.Api.ToString(), config.ApiOn!.Port, config.ApiMayBeOpen).ShouldBe((address, 7402, mayBeOpen));
        Load($"KVD_API__LISTEN={address}", "KVD_NETWORK__INSECURE=true").ApiMayBeOpen.ShouldBeTrue();
    }

    [Test]
    public void Certificate_names_are_host_names_wildcards_and_addresses() =>
        Load("KVD_TLS__NAMES=kv.example, *.kv.example 10.0.0.9,fd00::9").TlsNames.ShouldBe(["kv.example", "*.kv.example", "10.0.0.9", "fd00::9"]);

    [TestCase("KVD_API__LISTEN=7402", "HOST:PORT")]
    [TestCase("KVD_API__LISTEN=127.0.0.1:7400", "another address than network.listen")]
    [TestCase("KVD_API__LISTEN=0.0.0.0:7401", "another address than network.http")]
    [TestCase("KVD_API_LISTEN=0.0.0.0:7402", "did you mean KVD_API__LISTEN?")]
    [TestCase("KVD_TLS__NAMES=kv.example:7402", "without ports")]
    [TestCase("KVD_TLS__NAMES=[::1]:7402", "without ports")]
    [TestCase("KVD_TLS__NAMES=https://kv.example", "host names")]
    [TestCase("KVD_TLS__MIN_VERSION=1.1", "1.2 or 1.3")]
    [TestCase("KVD_TLS__NAMES=*", "host names")]
    [TestCase("KVD_TLS__NAMES=a..example", "host names")]
    [TestCase("KVD_TLS__NAMES=10.0.9", "IP addresses")]
    [TestCase("KVD_TLS__NAMES=bücher.example", "ASCII")]
    [TestCase("KVD_TLS__CERT_FILE=/etc/kvd/cert.pem", "together with tls.key_file")]
    [TestCase("KVD_TLS__KEY_FILE=/etc/kvd/key.pem", "together with tls.cert_file")]
    [TestCase("KVD_TLS__KEY_FILE=~/key.pem", "does not expand ~")]
    public void A_wrong_value_is_refused(string variable, string remedy) => Should.Throw<ConfigException>(() => Load(variable)).Message.ShouldContain(remedy);

    [Test]
    public void Variables_of_Kubernetes_Services_are_left_alone(
        [Values("ETCD", "CLUSTER", "NODE_1")] string service,
        [Values("PORT", "PORT_2379_TCP_ADDR", "SERVICE_HOST", "SERVICE_PORT_GRPC")] string name) =>
        Load($"KVD_{service}_{name}=x").Values.ShouldAllBe(value => value.Origin == "default");

    [Test]
    public void Variables_of_applications_are_left_alone() => Load("KVD_API_URL=http://localhost:7402", "KVD_TLS_CA=ca.pem").Api.ShouldBeNull();

    private static KvdConfig Load(params string[] variables) => KvdConfig.Load(new ConfigSources
    {
        File = "/dev/null",
        Environment = variables.Select(variable => variable.Split('=', 2)).ToDictionary(parts => parts[0], parts => parts[1]),
    });
}
