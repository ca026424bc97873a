using System.Collections.Concurrent;
using KvStore.Core.Primitives;
using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Membership;

/// <summary>
/// The power of a node goes off at a random moment of a change of the members. The change ends or is cancelled, each partition is where it is wanted and
/// nowhere else, and every guarantee holds. KVD_SIM_CUTS says at how many moments, for each change and each part that a node plays in it.
/// </summary>
[Slow]
internal sealed class PowerCutInChangeTests
{
    private const int DefaultCuts = 2;

    /// <summary>Some changes are over before the moment comes, so of a few none may hit.</summary>
    private const int EnoughCuts = 20;
    private const int BeginMs = 4_000;
    private const int DurationMs = 16_000;
    private static readonly int Cuts = (int)SimulationTests.Setting("KVD_SIM_CUTS", DefaultCuts);

    [Test]
    public void A_change_outlives_it([Values] MemberChange change, [Values] MovePart part)
    {
        var first = SimulationTests.Setting("KVD_SIM_FIRST", 1);
        var failures = new ConcurrentBag<string>();
        var hits = 0;
        Parallel.For(first, first + Cuts, new ParallelOptions { MaxDegreeOfParallelism = Environment.ProcessorCount }, seed =>
        {
            var result = SimulationRun.Of(Story(change, part, (ulong)seed));
            if (!result.IsClean)
                failures.Add(
                    $"{change}, {part}, {seed}: "
                    + $"{string.Join('\n', result.Violations.Select(v => $"{v.Check}: {v.Text}"))}\n{string.Join('\n', result.Timeline)}");
            if (result.Timeline.Any(line => line.EndsWith("is down", StringComparison.Ordinal))) Interlocked.Increment(ref hits);
        });
        failures.ShouldBeEmpty();
        if (Cuts >= EnoughCuts) hits.ShouldBeGreaterThan(Cuts / 4, "if no node's power is cut, nothing is proved");
    }

    /// <summary>A change that is cancelled has begun a while before.</summary>
    private static Scenario Story(MemberChange change, MovePart part, ulong seed)
    {
        var random = new Prng((seed * 100) + (ulong)((int)change * 10) + (ulong)part);
        var scenario = Scenario.Draw(random.NextUInt64(), DurationMs);
        var first = new Fault(BeginMs, 0, FaultKind.ChangeMembers, 1, (int)change, random.Next(int.MaxValue));
        var second = first with { AtMs = BeginMs + random.Next(200, 2_200) };
        if (change == MemberChange.Cancel) first = first with { Other = 1 + random.Next(4) };
        var cut = new Fault(BeginMs + random.Next(2_500), random.Next(20, 3_000), FaultKind.PowerCutInMove, 1, (int)part, random.Next(int.MaxValue));
        return scenario with
        {
            Nodes = 4 + random.Next(2), // of three nodes none can leave, and nothing can move
            Faults = change == MemberChange.Cancel ? [first, second, cut] : [first, cut],
        };
    }
}
