using KvStore.Core.Primitives;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>Adds floods and bursts to a plan. The disks are narrow, so that few writes overload them.</summary>
internal static class FloodPlan
{
    public const ulong FirstSeed = 4_000_000;

    /// <summary>The default deadline of a client. Each flood lasts at least twice as long.</summary>
    public const int DeadlineMs = 5_000;

    public static bool IsFor(ulong seed) => seed / 1_000_000 == FirstSeed / 1_000_000;

    public static Scenario ApplyTo(Scenario scenario, Prng random)
    {
        // Tiny memtables and steps would spend most of the run on compaction.
        var options = scenario.Options with
        {
            MemTableBytes = 2 << (20 + random.Next(3)),
            WalSegmentBytes = 2 << 20,
            WalRetentionBytes = 8 << (20 + random.Next(3)),
            MaxAppendBytes = 32 << (10 + random.Next(4)),
            ScrubIntervalMs = 600_000,
            Storage = new() { PoisonFreedMemory = true },
        };
        if (random.Chance(1, 4)) options = options with { MaxNodeUncommittedBytes = 2 << 20 };
        var others = scenario.Seed % 4 == 0 ? [] : scenario.Faults;
        return scenario with
        {
            Options = options,
            Partitions = 16,
            Clients = 3,
            ThinkMs = Math.Max(scenario.ThinkMs, 100),
            ValueBytes = 40,
            WalBytesPerSecond = random.Next(1_500_000, 3_000_000),
            Faults = [.. others.Concat(Draw(random, scenario.DurationMs)).OrderBy(fault => fault.AtMs)],
        };
    }

    /// <summary>Floods and bursts alternate.</summary>
    private static IEnumerable<Fault> Draw(Prng random, int durationMs)
    {
        var isBurst = random.Chance(1, 2);
        for (var atMs = random.Next(1_000, 4_000); atMs < durationMs; isBurst = !isBurst)
        {
            var lastsMs = isBurst ? random.Next(10, 200) : random.Next(2 * DeadlineMs, 3 * DeadlineMs);
            var kind = isBurst ? FaultKind.Burst : FaultKind.Flood;
            yield return new Fault(atMs, lastsMs, kind, Node: 1, Amount: random.Next(int.MaxValue));
            atMs += lastsMs + random.Next(isBurst ? 6_000 : 40_000);
        }
    }
}
