using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using KvStore.Core.Ring;
using KvStore.Tests.Harness;
using KvStore.Tests.Processes;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Floods;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// The whole product in simulated worlds. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds than those of each change; `./build.sh simulate`
/// does so too, and can show a run and make it smaller.
/// </summary>
[TestFixture]
internal sealed class SimulationTests
{
    private const int DurationMs = 60_000;
    private const int DefaultSeeds = 100;
    private const int EtcdSeeds = 30;
    private const int SiteSeeds = 12;
    private const int AgedSeeds = 3;

    [Test]
    [Slow]
    [TimeLimit(40 * 60)]
    public void Keeps_every_guarantee()
    {
        var tally = TallyOfCleanRuns((ulong)Setting("KVD_SIM_FIRST", 1), (int)Setting("KVD_SIM_SEEDS", DefaultSeeds));
        if (tally.Runs == DefaultSeeds) tally.Gaps().ShouldBeEmpty("what never happens proves nothing");
    }

    [Test]
    [Slow]
    public void Keeps_the_guarantees_of_etcd()
    {
        var counts = TallyOfCleanRuns(Scenario.EtcdSeed(1), EtcdSeeds).Etcd;
        counts.IsEnoughFor(EtcdSeeds).ShouldBeTrue($"only {counts}");
    }

    [Test]
    [Slow]
    public void Keeps_every_guarantee_while_nodes_are_rebuilt_and_return()
    {
        var operations = TallyOfCleanRuns(SitePlan.FirstSeed, SiteSeeds).Operations;
        foreach (var needed in (string[])["Retire Done", "Retire Cancelled", "Return Done", "Rebalance Done", "Join Done"]) operations.ShouldContainKey(needed);
    }

    [Test]
    [Slow]
    public void Keeps_every_guarantee_with_age()
    {
        var tally = TallyOfCleanRuns(AgePlan.FirstSeed, AgedSeeds);
        Enum.GetValues<FaultKind>().Except([.. FaultPlan.Kinds, FaultKind.Flood, FaultKind.Burst])
            .ShouldBeSubsetOf(tally.Faults.Keys);
        tally.Age.Days.ShouldBeGreaterThan(365);
        tally.Age.Jumps.ShouldBeGreaterThan(AgedSeeds * ClockJumps.MaxCount);
        tally.Age.DeepStores.ShouldBeGreaterThanOrEqualTo(AgedSeeds * 3);
        tally.Age.FreedBytes.ShouldBeGreaterThan(AgedSeeds * 3_000_000);
        tally.Age.Scrubs.ShouldBe(AgedSeeds * 16);
        tally.Age.RolledBackKeys.ShouldBe(AgedSeeds * 3);
        tally.Age.QuietHours.ShouldBeGreaterThanOrEqualTo(AgedSeeds);
    }

    [Test]
    [Slow]
    public void Keeps_every_guarantee_under_floods() => CheckFloods(FloodPlan.FirstSeed + 2, seeds: 12);

    [TestCase(289UL, Description = "a narrow link has a backlog of minutes when it is healed")]
    [TestCase(379UL, Description = "the merges of 85 MB of detached writes stall the writes of clients")]
    [TestCase(745UL, Description = "the detached writes of two nodes exceed wal_retention")]
    [Slow]
    public void A_flood_that_has_found_a_fault_passes(ulong number) =>
        TallyOfCleanRuns(FloodPlan.FirstSeed + number, 1, durationMs: 20_000).Floods.Applied.ShouldBePositive();

    [Test]
    public void Keeps_every_guarantee_under_two_floods() => CheckFloods(FloodPlan.FirstSeed, seeds: 2);

    [Test]
    [Slow]
    public void Default_reads_are_linearizable_under_pauses_and_drifting_clocks() =>
        FailuresOf(ReadLeasePlan.FirstSeed, seeds: 12, durationMs: 40_000).ShouldBeEmpty();

    [Test]
    public void Keeps_the_guarantees_of_etcd_in_short_runs() => FailuresOf(Scenario.EtcdSeed(1), seeds: 3, durationMs: 20_000).ShouldBeEmpty();

    [Test]
    [Slow]
    public void Serves_every_etcd_call_while_nothing_is_wrong() =>
        FailuresOf(Scenario.EtcdSeed(1), seeds: 10, durationMs: 15_000, FaultChoice.None).ShouldBeEmpty();

    /// <summary>A sample for the short tier. It skips the first three seeds, which cost more than the next twenty together.</summary>
    [Test]
    public void Keeps_every_guarantee_in_short_runs() => FailuresOf(first: 4, seeds: 10, durationMs: 20_000).ShouldBeEmpty();

    [Test]
    public void A_join_that_is_retried_after_its_cancellation_leaves_no_member_without_a_node() =>
        FailuresOf(first: 40_123, seeds: 1, durationMs: 8_000).ShouldBeEmpty();

    /// <summary>Then a read without any option shows whatever was acknowledged before, through any node: see the check of staleness.</summary>
    [Test]
    [Slow]
    public void Keeps_every_guarantee_while_nothing_is_wrong() => FailuresOf(first: 1, seeds: 25, durationMs: 15_000, FaultChoice.None).ShouldBeEmpty();

    [Test]
    [Slow]
    public void A_seed_takes_the_same_way_in_every_process([Values] bool hasEtcd)
    {
        const int seconds = 20;
        var (first, seeds) = hasEtcd ? (Scenario.EtcdSeed(1), 3) : (1, 8);
        var here = new ConcurrentBag<string>();
        SimulationSeeds.Run(first, seeds, seconds * 1_000, threads: 2, result =>
        {
            here.Add(result.Fingerprint);
            return true;
        });

        Simulate("--first", $"{first}", "--seeds", $"{seeds}", "--seconds", $"{seconds}", "--threads", "1", "--fingerprints")
            .Where(line => line.Contains("final draw", StringComparison.Ordinal)).ShouldBe(here, ignoreOrder: true);
    }

    private static void CheckFloods(ulong first, int seeds)
    {
        var tally = TallyOfCleanRuns(first, seeds, durationMs: 20_000);
        tally.Faults.Keys.ShouldContain(FaultKind.Burst);
        tally.Floods.Applied.ShouldBeGreaterThan(100 * seeds);
        tally.Floods.Refused.ShouldBeGreaterThan(100 * seeds);
        tally.Floods.OverloadedRuns.ShouldBeGreaterThanOrEqualTo(seeds / 2);
    }

    private static SimulationTally TallyOfCleanRuns(ulong first, int seeds, int durationMs = DurationMs)
    {
        var watch = Stopwatch.StartNew();
        var tally = new SimulationTally();
        var failures = new List<string>();
        SimulationSeeds.Run(first, seeds, durationMs, Environment.ProcessorCount, result =>
        {
            tally.Add(result);
            if (!result.IsClean) failures.Add(SimulateCommand.Describe(result, timeline: false));
            return true;
        });
        TestContext.Out.WriteLine(tally.Text(durationMs / 1_000, watch.Elapsed));
        failures.ShouldBeEmpty();
        return tally;
    }

    private static List<string> FailuresOf(ulong first, int seeds, int durationMs, string? faults = null)
    {
        var failures = new List<string>();
        SimulationSeeds.Run(first, seeds, durationMs, Environment.ProcessorCount, result =>
        {
            if (!result.IsClean) failures.Add(SimulateCommand.Describe(result, timeline: false));
            return true;
        }, faults);
        return failures;
    }

    /// <summary>The lines that the command prints in a process of its own.</summary>
    private static string[] Simulate(params string[] arguments)
    {
        string[] words = [typeof(SimulationTests).Assembly.Location, "simulate", .. arguments];
        return new ProcessRunner("dotnet", words) { Timeout = Timeout.InfiniteTimeSpan }.Run().Out.Split('\n');
    }

    public static long Setting(string name, long otherwise) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } text ? long.Parse(text, CultureInfo.InvariantCulture) : otherwise;
}
