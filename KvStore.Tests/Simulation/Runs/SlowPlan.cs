using System.Collections.Immutable;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// A plan in which a majority stays alive and connected, but is slow until the run ends: disks or links of any number of nodes, and mostly
/// one crash. Every partition must take strong writes all the while (<see cref="LivenessProbe"/>).
/// </summary>
internal static class SlowPlan
{
    /// <summary>By this time, the cluster has its first primaries.</summary>
    public const int BeginsMs = 3_000;

    private const int ForeverMs = 1_000_000_000;

    public static bool IsFor(ulong seed) =>
        seed % 8 == 5 && !SitePlan.IsFor(seed) && !AgePlan.IsFor(seed) && !FloodPlan.IsFor(seed)
        && !ReadLeasePlan.IsFor(seed);

    /// <summary>
    /// Large entries and Raft snapshots are sent one at a time, and each waits for a sync. The scenario avoids both, because the probe would measure
    /// their queues, and not the election. With a small limit for appends, even a batch of small values would be large.
    /// </summary>
    public static Scenario ApplyTo(Scenario scenario, Prng random) => scenario with
    {
        ValueBytes = 40,
        Options = scenario.Options with { WalRetentionBytes = 64L << 20, MaxAppendBytes = 256 << 10 },
        Faults = Draw(random, scenario.Nodes, scenario.DurationMs),
    };

    private static ImmutableArray<Fault> Draw(Prng random, int nodes, int durationMs)
    {
        var (hasSlowDisks, hasSlowLinks) = random.Next(5) switch { < 2 => (true, false), < 4 => (false, true), _ => (true, true) };
        var syncMs = random.Chance(1, 4) ? random.Next(1_500, 4_000) : random.Next(200, 1_500);

        // A frame between two slow nodes is delayed by both, and a round trip has two frames.
        var linkMs = random.Chance(1, 2) ? random.Next(160, 200) : random.Next(30, 160);
        List<Fault> faults = [];
        for (var node = 1; node <= nodes; node++)
        {
            if (hasSlowDisks && random.Chance(3, 4)) faults.Add(new Fault(BeginsMs + random.Next(4_000), ForeverMs, FaultKind.SlowSync, node, Amount: syncMs));
            if (hasSlowLinks && random.Chance(3, 4)) faults.Add(new Fault(BeginsMs + random.Next(4_000), ForeverMs, FaultKind.SlowLink, node, Amount: linkMs));
        }

        var crash = new Fault(BeginsMs + random.Next(8_000), ForeverMs, random.Chance(1, 2) ? FaultKind.Kill : FaultKind.PowerCut, 1 + random.Next(nodes));
        if (random.Chance(5, 6)) faults.Add(crash);
        return [.. faults.Where(fault => fault.AtMs < durationMs).OrderBy(fault => fault.AtMs)];
    }
}
