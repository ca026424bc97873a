using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

internal sealed class WriteIdsTests
{
    private const ulong ClusterMs = 1_764_000_000_000;
    private const ulong SleptMs = 120_000;

    /// <summary>
    /// The id would have expired before the write arrives, because the client's monotonic clock does not advance while the host is suspended.
    /// </summary>
    [Test]
    public void After_the_host_was_suspended_a_write_has_no_id_until_a_node_reports_the_time()
    {
        var wall = new WallClock();
        var ids = new WriteIds(wall);
        ids.Observe(new HelloAck { Features = Features.KnowsIds, TimeMs = ClusterMs });
        IsGiven().ShouldBeTrue();
        wall.Now += TimeSpan.FromMilliseconds(SleptMs);
        IsGiven().ShouldBeFalse();
        ids.Observe(new WireRevision(1, 1, (ClusterMs + SleptMs) << 16, 1));
        IsGiven().ShouldBeTrue();
        ids.NowMs.ShouldBeGreaterThanOrEqualTo(ClusterMs + SleptMs);

        bool IsGiven() => !ids.Next(Deadline.After(TimeSpan.FromSeconds(5))).IsNone;
    }

    private sealed class WallClock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = DateTimeOffset.UtcNow;

        public override DateTimeOffset GetUtcNow() => Now;
    }
}
