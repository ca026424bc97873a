using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// A plan against the read lease: many default reads of few keys, while primaries pause, are cut off, hand over and
/// restart. Each clock runs up to 10 % fast or slow. Nodes differ in their timeouts, and some promise nothing.
/// </summary>
internal static class ReadLeasePlan
{
    public const ulong FirstSeed = 5_000_000;

    private const int MaxDriftPpm = 100_000;

    private static readonly FaultKind[] s_kinds =
    [
        FaultKind.Pause, FaultKind.Pause, FaultKind.OneWay, FaultKind.Cut, FaultKind.Isolate, FaultKind.StuckHeart,
        FaultKind.Leave, FaultKind.Kill, FaultKind.SlowLink, FaultKind.SlowSync, FaultKind.ChangeMembers,
    ];

    public static bool IsFor(ulong seed) => seed / Scenario.EtcdSeeds == FirstSeed / Scenario.EtcdSeeds;

    public static Scenario ApplyTo(Scenario scenario, Prng random)
    {
        List<Fault> faults = [];
        for (var node = 1; node <= scenario.Nodes; node++)
        {
            var driftPpm = (random.Next(3) - 1) * MaxDriftPpm;
            faults.Add(new Fault(0, scenario.DurationMs, FaultKind.Drift, node, Amount: driftPpm));
        }

        for (var atMs = random.Next(2_000, 4_000); atMs < scenario.DurationMs; atMs += random.Next(200, 5_000))
            faults.Add(Draw(random, atMs, scenario.Nodes));
        return scenario with
        {
            // Otherwise the nodes whose clocks drift would soon stop leading.
            Options = scenario.Options with { MaxClockSkewMs = 2 * scenario.DurationMs },
            Clients = 6,
            Partitions = 16,
            ThinkMs = 50,
            Keys = 1 + random.Next(3),
            ValueBytes = 40,
            Operations =
            [
                Operation.StrongPut, Operation.StrongPut, Operation.FastPut, Operation.StrongDelete,
                Operation.QuorumGet, Operation.LocalGet, Operation.LocalGet, Operation.LocalGet,
                Operation.LocalGetOfMany, Operation.LocalScan,
            ],
            Faults = [.. faults],
        };
    }

    /// <summary>In a third of the seeds, one node acts as release 0.7. In another, its timeout is short.</summary>
    public static NodeOptions OptionsOf(Scenario scenario, int host) => (scenario.Seed % 3, host) switch
    {
        (1, 1) => scenario.Options with { FeatureLevel = FeatureLevel.ReadLeases - 1 },
        (2, 1) => scenario.Options with { TimeoutMs = 500 },
        _ => scenario.Options,
    };

    private static Fault Draw(Prng random, int atMs, int nodes)
    {
        var node = 1 + random.Next(nodes);
        var durationMs = random.Chance(1, 8) ? random.Next(3_000, 30_000) : random.Next(500, 3_000);
        var fault = new Fault(atMs, durationMs, s_kinds[random.Next(s_kinds.Length)], node);
        return fault.Kind switch
        {
            FaultKind.OneWay or FaultKind.Cut => fault with { Other = 1 + ((node + random.Next(nodes - 1)) % nodes) },
            FaultKind.Leave => fault with { Amount = random.Next(1, 1_000) },
            FaultKind.Kill => fault with { DurationMs = random.Next(10, 1_000) },
            FaultKind.SlowLink => fault with { Amount = random.Next(5, 400) },
            FaultKind.SlowSync => fault with { Amount = random.Next(100, 4_000) },
            FaultKind.ChangeMembers =>
                fault with { DurationMs = 0, Other = 1 + random.Next(5), Amount = random.Next(int.MaxValue) },
            _ => fault,
        };
    }
}
