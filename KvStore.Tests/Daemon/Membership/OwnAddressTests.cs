using KvStore.Daemon.Config;
using KvStore.Daemon.Membership.Joining;
using KvStore.Daemon.Membership.Lifecycle;
using KvStore.Protocol.Client;
using KvStore.Tests.Processes;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Membership;

/// <summary>An operator can name the address of a node in the configuration, and in the command that founds or joins a cluster.</summary>
internal sealed class OwnAddressTests
{
    [TestCase("", "", "127.0.0.1:7400")]
    [TestCase("", "host1", "host1:7400")]
    [TestCase("", "fd77::1", "[fd77::1]:7400")]
    [TestCase("", "[fd77::1]", "[fd77::1]:7400")]
    [TestCase("host1:7400", "", "host1:7400")]
    [TestCase("host1:7400", "host1", "host1:7400")]
    public void Either_names_it(string advertise, string named, string address) =>
        $"{BootstrapAndJoin.AddressOf(named, ConfigWith(advertise), null)}".ShouldBe(address);

    /// <summary>The node would change its address as soon as it is a member.</summary>
    [Test]
    public void They_may_not_contradict_each_other() =>
        Should.Throw<KvException>(() => BootstrapAndJoin.AddressOf("host1", ConfigWith("10.0.0.3:7400"), null)).Message
            .ShouldBe("--address says host1:7400, but network.advertise is 10.0.0.3:7400: leave out --address, or change the setting and restart kvd");

    /// <summary>A port that is open at 0.0.0.0 is closed at IPv6 addresses.</summary>
    [TestCase("0.0.0.0:7400", "127.0.0.1", "127.0.0.1:7400")]
    [TestCase("[::]:7400", "127.0.0.1", "127.0.0.1:7400")]
    [TestCase("0.0.0.0:7400", "::1", null)]
    public void It_is_one_at_which_this_node_listens(string listen, string towards, string? address)
    {
        var config = KvdConfig.Load(
            new ConfigSources { Environment = new Dictionary<string, string> { ["KVD_NETWORK__INSECURE"] = "true" }, Flags = [new("--listen", listen)] });
        if (address is not null) $"{BootstrapAndJoin.AddressOf("", config, towards)}".ShouldBe(address);
        else Should.Throw<KvException>(() => BootstrapAndJoin.AddressOf("", config, towards)).Message.ShouldContain("set network.listen = [::]:7400");
    }

    [TestCase("0.0.0.0:PORT", "[::1]:PORT", "set listen = [::]:PORT")]
    [TestCase("127.0.0.1:PORT", "127.0.0.2:PORT", "set listen = 0.0.0.0:PORT")]
    [TestCase("0.0.0.0:7400", "localhost:PORT", "set listen = 0.0.0.0:PORT")]
    [TestCase("0.0.0.0:PORT", "0.0.0.0:PORT", "name an address of this host")]
    [TestCase("0.0.0.0:PORT", "127.0.0.2:PORT", "")]
    [TestCase("[::]:PORT", "127.0.0.1:PORT", "")]
    [TestCase("0.0.0.0:PORT", "203.0.113.9:1", "", Description = "may be the outer address of a NAT")]
    public async Task An_address_of_this_host_without_a_listener_is_refused(string listen, string address, string advice)
    {
        var port = $"{KvdBinary.FreePort()}";
        var config = KvdConfig.Load(new ConfigSources { Flags = [new("--listen", listen.Replace("PORT", port, StringComparison.Ordinal))] });
        var fault = await OwnAddress.FaultOfAsync(BootstrapAndJoin.AddressOf(address.Replace("PORT", port, StringComparison.Ordinal), config, null), config);
        if (advice.Length == 0) fault.ShouldBeEmpty();
        else fault.ShouldContain(advice.Replace("PORT", port, StringComparison.Ordinal));
    }

    private static KvdConfig ConfigWith(string advertise) =>
        KvdConfig.Load(new ConfigSources { Flags = [new("--listen", "127.0.0.1:7400"), new("--advertise", advertise)] });
}
