using KvStore.Core.Node.Runtime;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Node;

internal sealed class FairSharesTests
{
    private const int All = 1_000;

    [Test]
    public void A_host_that_is_alone_gets_everything()
    {
        var shares = new FairShares(All);
        TakeAll(shares, 1).ShouldBe(All);
    }

    [Test]
    public void When_nothing_is_left_a_host_still_gets_an_equal_share()
    {
        var shares = new FairShares(All);
        TakeAll(shares, 1);
        TakeAll(shares, 2).ShouldBe(All / 2);
        TakeAll(shares, 3).ShouldBe(All / 3);
        shares.TryTake(1, 1).ShouldBeFalse();
    }

    [Test]
    public void What_is_returned_is_there_for_all()
    {
        var shares = new FairShares(All);
        TakeAll(shares, 1);
        TakeAll(shares, 2);
        shares.Return(1, All);
        (shares.TakenBy(1), shares.Taken).ShouldBe((0, All / 2));
        TakeAll(shares, 2).ShouldBe(All / 2);
    }

    [Test]
    public void Many_hosts_together_get_twice_as_much_and_then_wait_for_returns()
    {
        var shares = new FairShares(All);
        for (var host = 1UL; host <= 10; host++) TakeAll(shares, host);
        shares.Taken.ShouldBe(2 * All);
        shares.TakenBy(10).ShouldBe(0);

        // The first has more than an equal share.
        shares.Return(1, 100);
        shares.TryTake(1, 1).ShouldBeFalse();
        TakeAll(shares, 10).ShouldBe(100);
    }

    private static int TakeAll(FairShares shares, ulong host)
    {
        var taken = 0;
        while (shares.TryTake(host, 1)) taken++;
        return taken;
    }
}
