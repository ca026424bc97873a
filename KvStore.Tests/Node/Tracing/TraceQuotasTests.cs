using KvStore.Core.Node.Tracing.Requests;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node.Tracing;

internal sealed class TraceQuotasTests
{
    [Test]
    public void Slow_requests_leave_the_quota_for_sampled_ones_alone([Values] bool areSampledSlow)
    {
        var quotas = new TraceQuotas();
        Taken(isSlow: true, isSampled: false).ShouldBe(10);
        Taken(areSampledSlow, isSampled: true).ShouldBe(100);

        int Taken(bool isSlow, bool isSampled) =>
            Enumerable.Range(0, 500).Count(nowNs => quotas.TryTake(isSlow, isSampled, nowNs, out _));
    }
}
