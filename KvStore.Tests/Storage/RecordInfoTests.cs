using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

internal sealed class RecordInfoTests
{
    private static readonly LogIndex s_gcHorizon = new(5);

    [TestCase(5ul, true, 0, true, Description = "deleted at the GC horizon")]
    [TestCase(6ul, true, 0, false, Description = "deleted after it")]
    [TestCase(5ul, false, 0, false, Description = "alive")]
    [TestCase(5ul, false, 100, true, Description = "has just expired")]
    [TestCase(5ul, false, 101, false, Description = "is about to expire")]
    [TestCase(6ul, false, 100, false, Description = "expired after the GC horizon")]
    public void A_dead_record_at_or_below_the_GC_horizon_is_gone(ulong index, bool isDeleted, long expiresAtMs, bool isGone) =>
        (Records.Info(index, expiresAtMs) with { IsTombstone = isDeleted }).IsGone(new LogIndex(index), s_gcHorizon, nowMs: 100).ShouldBe(isGone);
}
