using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

internal sealed class NodeAddressTests
{
    [TestCase("127.0.0.1:7400", "127.0.0.1", 7400)]
    [TestCase("node-1.example:1", "node-1.example", 1)]
    [TestCase("[::1]:65535", "::1", 65535)]
    public void An_address_is_a_host_and_a_port(string text, string host, int port)
    {
        HostPort.TryParse(text, out var address).ShouldBeTrue();
        address.ShouldBe(new HostPort(host, port));
        address.ToString().ShouldBe(text);
    }

    [TestCase("127.0.0.1")]
    [TestCase(":7400")]
    [TestCase("host:0")]
    [TestCase("host:65536")]
    [TestCase("host:-1")]
    [TestCase("::1:7400")]
    [TestCase("[127.0.0.1]:7400")]
    [TestCase("[]:7400")]
    [TestCase("ho st:7400")]
    [TestCase("host:74OO")]
    public void Other_addresses_are_refused(string text) => HostPort.TryParse(text, out _).ShouldBeFalse();

    [TestCase("10.0.0.1:7400", "10.0.0.1:7400")]
    [TestCase("[::1]:7400", "[::1]:7400")]
    [TestCase("kv1.example:7400", "Unspecified/kv1.example:7400")]
    [TestCase("/run/kvd/kvd.sock", "/run/kvd/kvd.sock")]
    [TestCase("./kvd.sock", "./kvd.sock")]
    public void A_node_is_reached_by_host_and_port_or_by_a_path(string address, string endpoint) => NodeAddress.Parse(address).ToString().ShouldBe(endpoint);

    [TestCase("kvd.sock")]
    [TestCase("::1:7400")]
    public void Others_are_refused(string address) => Should.Throw<FormatException>(() => NodeAddress.Parse(address)).Message.ShouldContain($"'{address}'");

    [Test]
    public void A_path_is_as_long_as_a_socket_can_have_it()
    {
        var longest = "/" + new string('x', 106);
        NodeAddress.Parse(longest).ToString().ShouldBe(longest);
        Should.Throw<FormatException>(() => NodeAddress.Parse(longest + "x")).Message.ShouldBe($"'{longest}x' has 108 bytes, the path of a socket at most 107");
    }
}
