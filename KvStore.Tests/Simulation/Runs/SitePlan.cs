using System.Collections.Immutable;
using KvStore.Core.Primitives;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// A plan for up to nine nodes in zones, with so short a timeout that rebuilds and returns meet all other faults. An operator
/// also changes zones, the preferred zone and the teams.
/// </summary>
internal static class SitePlan
{
    public const ulong FirstSeed = 2_000_000;

    private static readonly FaultKind[] Outages = [FaultKind.PowerCut, FaultKind.Kill, FaultKind.Isolate, FaultKind.Pause, FaultKind.Split];

    public static bool IsFor(ulong seed) => seed / 1_000_000 == FirstSeed / 1_000_000;

    public static Scenario ApplyTo(Scenario scenario, Prng random)
    {
        var nodes = random.Next(4, 10);
        var options = scenario.Options with { DeadNodeTimeoutMs = random.Next(1_000, 4_000) };
        return scenario with { Nodes = nodes, Options = options, Faults = Draw(random, nodes, scenario.DurationMs) };
    }

    private static ImmutableArray<Fault> Draw(Prng random, int nodes, int durationMs)
    {
        // A Move bypasses the topology's record, so the next rebuild would undo it.
        var faults = FaultPlan.Draw(random.Fork(), nodes, durationMs).Where(fault => fault.Kind != FaultKind.Move).ToList();
        Fault Change(int atMs, MemberChange kind) => new(atMs, 0, FaultKind.ChangeMembers, Node: 1, (int)kind, random.Next(int.MaxValue));
        if (random.Chance(2, 3)) faults.Add(Change(0, MemberChange.Zones));
        for (var atMs = random.Next(20_000); atMs < durationMs; atMs += random.Next(1_000, 20_000))
            faults.Add(Change(atMs, (MemberChange)random.Next(1, 10)));
        for (var atMs = random.Next(8_000); atMs < durationMs; atMs += random.Next(3_000, 20_000))
        {
            var kind = Outages[random.Next(Outages.Length)];
            var sides = kind == FaultKind.Split ? random.Next(1, 1 << (nodes - 1)) << 1 : 0;
            faults.Add(new Fault(atMs, random.Next(3_000, 25_000), kind, 1 + random.Next(nodes), Amount: sides));
        }

        return [.. faults.OrderBy(fault => fault.AtMs)];
    }
}
