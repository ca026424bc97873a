using KvStore.Daemon.Reporting;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Diagnostics;

/// <summary>When a node warns of an expiry. Times are in hours since the issue.</summary>
internal sealed class ExpiryMonitorTests
{
    private const long IssuedMs = 1_800_000_000_000;

    [TestCase(2_160, 2_160, 1_824, 2_495, Description = "two weeks before and after the end of 90 days")]
    [TestCase(24, 24, 18, 29, Description = "the last quarter of a short life")]
    [TestCase(24, 2, 0, 0, Description = "a token for one job")]
    public void A_token_warns_while_it_is_in_use(int life, int usedFor, int first, int last)
    {
        WarnedHours(isToken: true, life, hour => Math.Min(hour, usedFor), _ => false).ShouldBe((first, last));
        WarnedHours(isToken: true, life, _ => 0, hour => hour <= usedFor).ShouldBe((first, last));
    }

    [TestCase(2_160, 1_824)]
    [TestCase(144, 108)]
    public void A_certificate_warns_until_it_is_replaced(int life, int first) =>
        WarnedHours(isToken: false, life, _ => 0, _ => false).ShouldBe((first, 2 * life));

    private static (int First, int Last) WarnedHours(bool isToken, int life, Func<int, long> requests, Func<int, bool> isConnected)
    {
        var (monitor, warned) = (new ExpiryMonitor(), new List<int>());
        for (var hour = 0; hour <= 2 * life; hour++)
        {
            monitor.Update([new Expiry(isToken, "shop", IssuedMs, MsOf(life))], _ => requests(hour), _ => isConnected(hour), MsOf(hour));
            if (monitor.WarningsOn("n1", MsOf(hour)) is not [var warning]) continue;
            warning.What.ShouldContain(hour < life ? "expires at" : "expired at");
            warned.Add(hour);
        }

        return (warned.FirstOrDefault(), warned.LastOrDefault());
    }

    private static long MsOf(int hour) => IssuedMs + (hour * TimeSpan.MillisecondsPerHour);
}
