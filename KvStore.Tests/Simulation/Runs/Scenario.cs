using System.Collections.Immutable;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Simulation.Ageing;
using KvStore.Tests.Simulation.Floods;

namespace KvStore.Tests.Simulation.Runs;

/// <summary>
/// Everything that is chosen before a run, a pure function of its seed. Each scenario leaves some operations and most kinds of fault out:
/// what is rare when everything is mixed is common in some of them (Groce et al., "Swarm Testing", ISSTA 2012).
/// </summary>
internal sealed record Scenario
{
    public const ulong EtcdSeeds = 1_000_000;

    public required ulong Seed { get; init; }

    public required int DurationMs { get; init; }

    public required int Nodes { get; init; }

    /// <summary>The highest number that a node gets: some come later.</summary>
    public int Hosts => Nodes + SimOperator.MaxNewHosts;

    public required int Partitions { get; init; }

    public required NodeOptions Options { get; init; }

    /// <summary>The GC horizons rise during the run.</summary>
    public bool DropsDead => Options.GcHorizonIntervalMs < DurationMs || AgePlan.IsFor(Seed);

    /// <summary>Whether history is on, and the etcd keys have clients: in the seeds from 1,000,000 to 1,999,999.</summary>
    public bool HasEtcd => Seed / EtcdSeeds == 1;

    public required long MinDelayNs { get; init; }

    public required long JitterNs { get; init; }

    public required int Clients { get; init; }

    /// <summary>A client waits up to twice as long between an answer and its next request.</summary>
    public required int ThinkMs { get; init; }

    /// <summary>The number of keys in each class.</summary>
    public required int Keys { get; init; }

    /// <summary>Values are up to this long.</summary>
    public required int ValueBytes { get; init; }

    public required ImmutableArray<Operation> Operations { get; init; }

    public required ImmutableArray<Fault> Faults { get; init; }

    /// <inheritdoc cref="SimCluster.WalBytesPerSecond"/>
    public int WalBytesPerSecond { get; init; }

    public SlowerDisk? SlowerDisk { get; init; }

    /// <summary>How far nodes may be from the time at most. Null if clocks drift, or so many jump that they may outvote the right ones.</summary>
    public long? ClockErrorMs
    {
        get
        {
            var wrong = Faults.Where(fault => fault.Kind is FaultKind.WallClock or FaultKind.StaleBoot)
                .Select(fault => fault.Node).Distinct().Count();
            if (wrong > (Nodes - 1) / 2 || Faults.Any(fault => fault.Kind == FaultKind.Drift)) return null;
            return wrong == 0 ? 0 : Options.MaxClockSkewMs;
        }
    }

    /// <summary>Maps a seed into the range of those that have etcd clients.</summary>
    public static ulong EtcdSeed(ulong seed) => EtcdSeeds + (seed % EtcdSeeds);

    /// <param name="seed">Everything follows from it.</param>
    /// <param name="durationMs">How long clients and faults run, in simulated time.</param>
    /// <param name="only">Which of the faults are left, see <see cref="FaultChoice"/>; null for all.</param>
    /// <exception cref="FormatException"><paramref name="only"/> does not fit the plan.</exception>
    public static Scenario Draw(ulong seed, int durationMs, string? only)
    {
        var scenario = Draw(seed, durationMs);
        if (only is null) return scenario;
        return FaultChoice.TryApply(scenario.Faults, only, out var left)
            ? scenario with { Faults = left }
            : throw new FormatException($"the plan of seed {seed} has {scenario.Faults.Length} faults: '{only}' does not choose among them");
    }

    /// <param name="seed">Everything follows from it.</param>
    /// <param name="durationMs">How long clients and faults run, in simulated time.</param>
    public static Scenario Draw(ulong seed, int durationMs)
    {
        var random = new Prng(seed);
        var nodes = random.Chance(1, 2) ? 3 : 4 + random.Next(2);
        var scenario = new Scenario
        {
            Seed = seed,
            DurationMs = durationMs,
            Nodes = nodes,
            Partitions = random.Chance(3, 4) ? 16 : 32,
            Options = WithFeeds(WithGcHorizons(DrawOptions(random), new Prng(seed ^ 0xF1_0025)), new Prng(seed ^ 0xFEED)),
            MinDelayNs = 20_000,
            JitterNs = random.Chance(1, 4) ? 20_000_000 : 300_000,
            Clients = 2 + random.Next(8),
            ThinkMs = random.Chance(1, 8) ? 5 : 20 + random.Next(200),
            Keys = random.Chance(1, 3) ? 1 + random.Next(3) : 4 + random.Next(30),
            ValueBytes = random.Chance(1, 3) ? 16_000 : 40,
            Operations = DrawOperations(random),
            Faults = FaultPlan.Draw(random.Fork(), nodes, durationMs),
        };
        if (scenario.HasEtcd && seed % 3 == 0) scenario = scenario with { Options = scenario.Options with { EtcdHistoryMs = 2_000 } };
        if (AgePlan.IsFor(seed)) scenario = AgePlan.ApplyTo(scenario, random.Fork());
        else if (SitePlan.IsFor(seed)) scenario = SitePlan.ApplyTo(scenario, random.Fork());
        else if (FloodPlan.IsFor(seed)) scenario = FloodPlan.ApplyTo(scenario, random.Fork());
        else if (ReadLeasePlan.IsFor(seed)) scenario = ReadLeasePlan.ApplyTo(scenario, random.Fork());
        else if (SlowPlan.IsFor(seed)) scenario = SlowPlan.ApplyTo(scenario, random.Fork());
        return scenario with { SlowerDisk = SlowerDisk.Draw(scenario) };
    }

    private static NodeOptions DrawOptions(Prng random) => SimCluster.SmallOptions with
    {
        Shards = 1 + random.Next(2),
        MemTableBytes = 64L << (10 + random.Next(5)),
        WalSegmentBytes = 128 << (10 + random.Next(4)),
        MaxClockSkewMs = 2_000,
        WalRetentionBytes = 256L << (10 + random.Next(5)),
        BlockCacheBytes = random.Chance(1, 2) ? 0 : 8 << 20,

        ScrubIntervalMs = random.Next(1_000, 60_000),

        // So small that values of a few kilobytes go in fragments.
        MaxAppendBytes = random.Chance(1, 2) ? 2 << 10 : 256 << 10,

        // In small steps, so that other work runs while a flush or a merge is half done.
        Storage = new StorageOptions
        {
            StepBytes = 1 << (10 + random.Next(8)),
            TableBytes = 32 << (10 + random.Next(4)),
            BaseLevelBytes = 64 << (10 + random.Next(4)),
            Level0CompactionTables = 2 + random.Next(3),
            PoisonFreedMemory = true,
        },
    };

    /// <summary>In half of the scenarios, GC horizons rise all the time, and nodes are soon away for too long.</summary>
    private static NodeOptions WithGcHorizons(NodeOptions options, Prng random) =>
        random.Chance(1, 2) ? options : options with { GcHorizonIntervalMs = random.Next(300, 5_000), TombstoneMs = random.Next(1_000, 60_000) };

    /// <summary>In half of the scenarios, feeds keep a few changes or none. In half of them, a reply has one or a few records.</summary>
    private static NodeOptions WithFeeds(NodeOptions options, Prng random) => options with
    {
        FeedBytes = random.Chance(1, 2) ? options.FeedBytes : random.Next(4_000),
        PollReplyBytes = random.Chance(1, 2) ? options.PollReplyBytes : random.Next(1, 300),
    };

    private static ImmutableArray<Operation> DrawOperations(Prng random)
    {
        var chosen = Enum.GetValues<Operation>().Where(_ => random.Chance(3, 5)).ToList();

        // Without strong writes and quorum reads, little can go wrong.
        foreach (var needed in (Operation[])[Operation.StrongPut, Operation.QuorumGet])
            if (!chosen.Contains(needed)) chosen.Add(needed);
        return [.. chosen];
    }
}
