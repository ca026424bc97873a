using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class ConnectionStringTests
{
    private const string Key = "9xLWPFpXJIiSmWN8d2K7jih6G5GYJJw1r6lHktmWhbI";

    [Test]
    public void Holds_the_endpoints_and_the_credentials()
    {
        var parsed = ConnectionString.Parse($" kvd://shop:c07d1be2@host1,10.0.0.2:7410,[::1]:7400/{Key}\n");
        parsed.Name.ShouldBe("shop");
        parsed.Endpoints.ShouldBe(["host1:7400", "10.0.0.2:7410", "[::1]:7400"]);
        parsed.Credentials.Cluster.ToString().ShouldBe(Key);
        parsed.Credentials.Secret.ToArray().ShouldBe([0xc0, 0x7d, 0x1b, 0xe2]);
        ConnectionString.Parse(parsed.Reveal()).Reveal().ShouldBe(parsed.Reveal());
        new KvClientOptions { Endpoints = parsed.Endpoints, Credentials = parsed.Credentials }.ToString().ShouldNotContain("c07d1be2");
        $"{parsed}".ShouldNotContain("c07d1be2");
    }

    [TestCase("host1:7400", "it does not begin with kvd://")]
    [TestCase("kvd://host1", "a part is missing. It has a name, a secret, hosts and a key")]
    [TestCase("kvd://shop:c07d@host1/9xLW", "the key at its end is truncated or malformed")]
    [TestCase("kvd://c07d@host1/" + Key, "the name or the secret is missing")]
    [TestCase("kvd://shop:c07@host1/" + Key, "the secret is truncated or malformed")]
    [TestCase("kvd://shop:c07d@ho st/" + Key, "'ho st' is not HOST or HOST:PORT")]
    [TestCase("kvd://shop:c07d@a,/" + Key, "'' is not HOST or HOST:PORT: name a host, or remove the extra comma")]
    [TestCase(
        "kvd://shop:c07d@::1:7400/" + Key,
        "'::1:7400' is not HOST or HOST:PORT: put an IPv6 address in brackets, as in [::1]:7400")]
    public void Says_what_is_wrong_without_repeating_a_secret(string text, string why) =>
        Should.Throw<FormatException>(() => ConnectionString.Parse(text)).Message.ShouldBe($"that is not a kvd:// connection string: {why}");
}
