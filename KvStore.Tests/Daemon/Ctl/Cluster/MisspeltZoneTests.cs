using KvStore.Daemon.Ctl;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Cluster;

internal sealed class MisspeltZoneTests
{
    [TestCase("berlin berlni paris", "", false)]
    [TestCase("eu-west EU_West paris", "", true)]
    [TestCase("berlin berlni paris", "--plan", false)]
    public async Task A_zone_that_looks_like_another_is_refused(string zones, string option, bool isTerminal)
    {
        await using var gateway = new SimGateway();
        var run = await RebalanceAsync(gateway, zones, option, isTerminal);
        run.Code.ShouldBe(ExitCode.Usage, run.Error);
        run.Error.ShouldContain("similar names");
        (await gateway.RunAsync(isTerminal: false, "cluster", "members", "--json")).Out.ShouldNotContain("paris");
    }

    [TestCase("rack1 rack2 rack3", "--detach", true)]
    [TestCase("sitea siteb sitec", "--detach", false)]
    [TestCase("berlin berlin paris", "--detach", false)]
    [TestCase("berlin berlni paris", "--detach --yes", false)]
    public async Task Other_zones_pass(string zones, string options, bool isTerminal)
    {
        await using var gateway = new SimGateway();
        var run = await RebalanceAsync(gateway, zones, options, isTerminal);
        run.Code.ShouldBe(ExitCode.Done, run.Error);
    }

    private static Task<CtlRun> RebalanceAsync(SimGateway gateway, string zones, string options, bool isTerminal) =>
        gateway.RunAsync(
            isTerminal,
            [
                "cluster", "rebalance", .. options.Split(' ', StringSplitOptions.RemoveEmptyEntries),
                .. zones.Split(' ').Select((zone, at) => $"--zone=sim{at + 1}={zone}"),
            ]);
}
