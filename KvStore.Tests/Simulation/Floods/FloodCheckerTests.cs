using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Floods;

internal sealed class FloodCheckerTests
{
    private const long Second = 1_000_000_000;

    [TestCase(10, "")]
    [TestCase(20, "overload-ends")]
    public void Refusals_must_end_soon_after_the_load(int seconds, string violated) => Violations((cluster, checker) =>
    {
        for (var i = 0; i < seconds; i++)
            cluster.World.After(i * Second, () => cluster[2].Counters.OverloadRejections++);
        checker.Start();
        checker.AwaitCalm();
    }).ShouldBe(violated);

    [TestCase("stored", "absent", "")]
    [TestCase("absent", "stored", "durability refused")]
    public void Replies_must_match_the_final_state(string acknowledged, string refused, string violated) =>
        Violations((cluster, checker) =>
        {
            var success = cluster.Await(cluster.Put(1, FloodClients.Prefix + "stored", "value"));
            var refusal = cluster.Await(cluster.Put(1, "", "value"));
            checker.Clients.Writes.Add(new(FloodClients.Prefix + acknowledged, WriteMode.Strong, success));
            checker.Clients.Writes.Add(new(FloodClients.Prefix + refused, WriteMode.Strong, refusal));
            checker.CheckAtRest();
        }).ShouldBe(violated);

    private static string Violations(Action<SimCluster, FloodChecker> run)
    {
        using var cluster = new SimCluster(1).Led();
        List<string> checks = [];
        run(cluster, new FloodChecker(cluster, Scenario.Draw(FloodPlan.FirstSeed, 0), (check, _) => checks.Add(check)));
        return string.Join(' ', checks);
    }
}
