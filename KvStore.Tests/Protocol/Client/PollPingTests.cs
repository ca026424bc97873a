using KvStore.Protocol.Client;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class PollPingTests
{
    [Test]
    public void Idle_watchers_of_all_hosts_ping_together_every_three_seconds(
        [Values(0, 1, 999, 12_345)] long heardMs, [Values(0, 1_700_000_000_777)] long wallOffsetMs)
    {
        var dueMs = NodeConnection.PollPingDueMs(heardMs, wallOffsetMs);

        ((dueMs + wallOffsetMs) % 1_000).ShouldBe(0);
        (dueMs - heardMs).ShouldBeInRange(2_001, 3_000);
        NodeConnection.PollPingDueMs(dueMs + 80, wallOffsetMs).ShouldBe(dueMs + 3_000);
    }
}
