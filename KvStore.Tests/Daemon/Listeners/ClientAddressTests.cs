using System.Net;
using KvStore.Core.Node.Runtime;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ClientAddressTests
{
    [TestCase("10.0.0.1", "10.0.0.1", true)]
    [TestCase("10.0.0.1", "10.0.0.2", false)]
    [TestCase("2001:db8:1:2::3", "2001:db8:1:2:ffff::4", true)]
    [TestCase("2001:db8:1:2::3", "2001:db8:1:3::3", false)]
    public void A_host_is_one_however_many_addresses_it_takes(string one, string other, bool isSame) =>
        (HostOf(one) == HostOf(other)).ShouldBe(isSame);

    private static ulong HostOf(string address) => ClientAddress.Of(new IPEndPoint(IPAddress.Parse(address), 1)).Host;
}
