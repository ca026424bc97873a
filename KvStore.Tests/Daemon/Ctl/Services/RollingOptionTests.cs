using System.Text;
using KvStore.Daemon.Ctl.Services.Turns;
using KvStore.Daemon.Input;
using KvStore.Tests.Rollouts;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Services;

internal sealed class RollingOptionTests
{
    [TestCase(null, false, "shop.service", "kvd-turns/shop.service/a/")]
    [TestCase(null, false, "shop@2.service", "kvd-turns/shop@.service/a/")]
    [TestCase(null, false, "", "kvd-turns/shop/a/")]
    [TestCase("turn", false, "", "turn")]
    [TestCase(null, true, "", null)]
    public void A_service_takes_turns_unless_it_is_told_not_to(string? word, bool isOff, string unit, string? key) =>
        KeyOf(word, isOff, unit, "a/").ShouldBe(key);

    [Test]
    public void A_key_that_is_too_long_is_refused_at_the_start()
    {
        Should.Throw<UsageException>(() => KeyOf(new string('k', 4_097), isOff: false, "", "a/"));
        Should.Throw<UsageException>(() => KeyOf(null, isOff: false, "", new string('k', 4_090)));
    }

    private static string? KeyOf(string? word, bool isOff, string unit, string prefix)
    {
        var process = Reports.Of(1).Process with { Unit = unit };
        var key = RollingOption.KeyOf(word, isOff, process, [Reports.Source(prefix), Reports.Source("host/")]);
        return key is null ? null : Encoding.UTF8.GetString(key);
    }
}
