using KvStore.Daemon.Peers;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Peers;

internal sealed class PeerTimeoutsTests
{
    [TestCase(300, 2, 5)]
    [TestCase(1_000, 2, 5)]
    [TestCase(5_000, 10, 25)]
    public void They_grow_with_the_replication_timeout_and_do_not_shrink(int timeoutMs, double probeSeconds, double handshakeSeconds)
    {
        var timeouts = new PeerTimeouts(timeoutMs);
        (timeouts.Probe.TotalSeconds, timeouts.Handshake.TotalSeconds).ShouldBe((probeSeconds, handshakeSeconds));
    }
}
