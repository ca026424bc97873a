using System.Net;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Native;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

public sealed class ListenerTests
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
        var members = new MemberHosts(["[2001:db8::1]:7400", "[2001:db8::2]:7400", "host3:7400"]);
        var callers = ((int[])[1, 2, 66, 67]).Select(last => members.CallerAt(IPEndPoint.Parse($"[2001:db8::{last}]:50000"))).ToList();
        callers.Select(caller => caller.IsMember).ShouldBe([true, true, false, false]);
        callers.DistinctBy(caller => caller.Host).ShouldBe(callers[..3]);
    }
}
