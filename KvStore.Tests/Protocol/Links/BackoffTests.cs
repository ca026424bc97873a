using KvStore.Protocol.Links;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Links;

[Parallelizable]
internal sealed class BackoffTests
{
    [Test]
    public void A_backoff_doubles_up_to_its_limit_until_it_is_reset()
    {
        var backoff = new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5));
        Enumerable.Range(0, 5).Select(_ => backoff.Next().Seconds).ToList().ShouldBe([1, 2, 4, 5, 5]);
        backoff.Reset();
        backoff.Next().ShouldBe(TimeSpan.FromSeconds(1));
    }

    [TestCase(0, 1)]
    [TestCase(2, 4)]
    [TestCase(64, 5)]
    [TestCase(int.MaxValue, 5)]
    public void No_number_of_doublings_overflows(int doublings, int seconds) =>
        new Backoff(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5)).After(doublings)
            .ShouldBe(TimeSpan.FromSeconds(seconds));
}
