using KvStore.Core.Primitives;
using KvStore.Tests.Simulation.Runs;

namespace KvStore.Tests.Simulation.Floods;

/// <summary>What a flood or a burst sends.</summary>
/// <param name="Writes">The number of puts, which are spread evenly over the fault's duration.</param>
/// <param name="Flows">The number of client hosts, which take turns.</param>
/// <param name="FastPercent">The share of fast writes.</param>
/// <param name="HasHashTag">Whether all keys are in one partition.</param>
internal sealed record FloodShape(int Writes, int ValueBytes, int Flows, int FastPercent, bool HasHashTag)
{
    private const int MaxBurstWrites = 2_000;

    /// <summary>A flood has two to four times the capacity. A burst takes the disks up to three seconds.</summary>
    public static FloodShape Draw(Fault fault, Scenario scenario)
    {
        var random = new Prng((ulong)fault.Amount);
        var isBurst = fault.Kind == FaultKind.Burst;
        var hasHashTag = random.Chance(1, 3);
        var bytesPerMs = scenario.WalBytesPerSecond / 1_000L * (hasHashTag ? 3 : scenario.Nodes) / 3;
        var valueBytes = isBurst ? OneOf(200, 20_000, 1_000_000) : OneOf(4_000, 20_000, 20_000, 60_000, 300_000);
        var workMs = isBurst ? random.Next(1_000, 3_000) : fault.DurationMs * random.Next(2, 5);
        var writes = (int)Math.Clamp(workMs * bytesPerMs / valueBytes, 1, isBurst ? MaxBurstWrites : int.MaxValue);
        return new FloodShape(writes, valueBytes, Flows: OneOf(1, 1, 4, 50), OneOf(0, 0, 50, 100), hasHashTag);

        int OneOf(params int[] choices) => choices[random.Next(choices.Length)];
    }
}
