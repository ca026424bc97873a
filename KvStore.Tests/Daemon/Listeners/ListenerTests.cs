using System.Net;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Native;
using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

internal sealed class ListenerTests
{
    [TestCase(14_000, 0, "None")]
    [TestCase(16_000, 0, "Ping")]
    [TestCase(44_000, 0, "Ping")]
    [TestCase(46_000, 0, "Close")]
    [TestCase(0, 31_000, "Close")]
    public void A_silent_client_is_pinged_before_it_is_closed(int silentMs, int stalledMs, string keepAlive) =>
        ClientSession.KeepAliveFor(silentMs, stalledMs).ToString().ShouldBe(keepAlive);

    [Test]
    public void A_member_does_not_share_its_limits_with_its_network()
    {
        var members = new MemberHosts(["[2001:db8::1]:7400", "[2001:db8::2]:7400"]);
        var callers = ((int[])[1, 2, 66, 67]).Select(last => members.CallerAt(IPEndPoint.Parse($"[2001:db8::{last}]:50000"))).ToList();
        callers.Select(caller => caller.IsMember).ShouldBe([true, true, false, false]);
        callers.DistinctBy(caller => caller.Host).ShouldBe(callers[..3]);
    }

    [Test]
    public async Task A_member_with_a_name_is_known_by_all_its_addresses()
    {
        IPAddress[] addresses = [IPAddress.Parse("10.0.0.1"), IPAddress.Parse("2001:db8::1")];
        var dns = new DnsCache(name => name == "host" ? addresses : []);
        var members = new MemberHosts(["gone:7400", "host:7400"], dns);
        await members.Resolved;
        addresses.Append(IPAddress.Parse("10.0.0.2")).Select(address => members.CallerAt(new(address, 1)).IsMember)
            .ShouldBe([true, true, false]);
    }
}
