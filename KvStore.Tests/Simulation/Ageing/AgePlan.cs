using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Ageing;

/// <summary>A plan in which months pass in skips, hosts sleep, and clocks jump. Intervals are the defaults.</summary>
internal sealed class AgePlan(Prng random, int nodes)
{
    public const ulong FirstSeed = 3_000_000;

    /// <summary>No skip comes earlier, so the clocks pass their first boundaries in lived time.</summary>
    public const int FirstSkipMs = 5_000;

    public const int MaxStepMs = 3_600_000;

    private const int DaySeconds = 86_400;

    private static readonly FaultKind[] s_ordinary =
    [
        FaultKind.PowerCut, FaultKind.PowerCutOfAll, FaultKind.Kill, FaultKind.Isolate, FaultKind.Cut, FaultKind.Loss,
        FaultKind.Repeat, FaultKind.Flush,
    ];

    private readonly List<Fault> _faults = [];
    private int _atMs = FirstSkipMs;

    public static bool IsFor(ulong seed) => seed / 1_000_000 == FirstSeed / 1_000_000;

    public static Scenario ApplyTo(Scenario scenario, Prng random)
    {
        var nodes = scenario.Seed % 2 == 0 ? 3 : 5;
        var faults = new AgePlan(random, nodes).Draw(scenario.Seed, scenario.DurationMs);
        return scenario with
        {
            Nodes = nodes,
            Partitions = 16,
            Clients = Math.Min(scenario.Clients, 3),
            ThinkMs = Math.Max(scenario.ThinkMs, 80),
            ValueBytes = Math.Min(scenario.ValueBytes, 2_000),
            Faults = [.. faults.Where(fault => fault.AtMs < scenario.DurationMs).OrderBy(fault => fault.AtMs)],
            Options = scenario.Options with
            {
                ScrubIntervalMs = NodeOptions.Default.ScrubIntervalMs,
                GcHorizonIntervalMs = NodeOptions.Default.GcHorizonIntervalMs,
                TombstoneMs = NodeOptions.Default.TombstoneMs,

                // With smaller ones, a quiet node would flush and change its segment every few seconds.
                MemTableBytes = SimCluster.SmallOptions.MemTableBytes,
                WalSegmentBytes = SimCluster.SmallOptions.WalSegmentBytes,
                WalRetentionBytes = SimCluster.SmallOptions.WalRetentionBytes,
            },
        };
    }

    private List<Fault> Draw(ulong seed, int durationMs)
    {
        // The check of the service needs seeds without faults, and that of expiry needs most clocks to be right.
        if (seed % 7 == 0)
        {
            for (; _atMs < durationMs; _atMs += random.Next(3_000, 20_000))
                _faults.Add(new Fault(_atMs, 0, FaultKind.Skip, Node: 1, Amount: AnySeconds()));
            return _faults;
        }

        int[] wrong = seed % 7 == 1 ? [AnyNode()] : [.. Enumerable.Range(1, nodes)];
        _faults.AddRange(FaultPlan.Draw(random.Fork(), nodes, durationMs).Where(one => s_ordinary.Contains(one.Kind)));
        while (_atMs < durationMs)
        {
            Add(random.Chance(1, 3) ? FaultKind.SkipInWrite : FaultKind.Skip, [AnyNode()], 500, AnySeconds());
            for (var steps = random.Next(1, 4); steps > 0; steps--) AddStep(wrong);
            if (random.Chance(1, 3)) AddStaleBoot(random.Chance(1, 4) ? [wrong[random.Next(wrong.Length)]] : wrong);
            if (random.Chance(1, 3)) Add(FaultKind.Suspension, [AnyNode()], random.Next(100, 6_000), AnySeconds());
        }

        return _faults;
    }

    private void AddStep(int[] hosts)
    {
        var stepMs = random.Next(4_000, random.Chance(1, 2) ? 20_000 : MaxStepMs);
        Add(FaultKind.WallClock, hosts, random.Next(300, 800), random.Chance(1, 2) ? stepMs : -stepMs);
    }

    /// <summary>The correction comes after up to a minute, of which at most five seconds are lived.</summary>
    private void AddStaleBoot(int[] hosts)
    {
        var livedMs = AgeFaults.BootMs + random.Next(random.Chance(1, 2) ? 500 : 5_000);
        if (random.Chance(1, 3))
            _faults.Add(new(_atMs + random.Next(livedMs), 0, FaultKind.Skip, Node: 1, Amount: random.Next(1, 56)));
        Add(FaultKind.StaleBoot, hosts, livedMs, random.Chance(2, 3) ? 0 : AnySeconds());
        _atMs += 1_000;
    }

    private void Add(FaultKind kind, int[] hosts, int durationMs, int amount)
    {
        _faults.AddRange(hosts.Select(host => new Fault(_atMs, durationMs, kind, host, Amount: amount)));
        _atMs += durationMs + random.Next(300, 800);
    }

    private int AnyNode() => 1 + random.Next(nodes);

    private int AnySeconds() =>
        random.Next(60, random.Next(4) switch { 0 => 3_600, 1 => 8 * DaySeconds, _ => 90 * DaySeconds });
}
