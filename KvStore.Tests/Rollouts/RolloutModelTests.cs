using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;

namespace KvStore.Tests.Rollouts;

internal sealed class RolloutModelTests
{
    [Test]
    [Slow]
    public void Status_0_is_never_false_and_comes_once_the_faults_end() => _ = SeededRuns.Check(
        nameof(RolloutModelTests), defaultSeeds: 1_000, (seed, count) => new RolloutRun((int)seed, count).Run(),
        "confirmed among faults", "reboots", "undos", "NoMajority", "NodesStarting", "Restricted", "ReportsDropped",
        "Failed", "Pending", "Lost", "NoServices", "TooFewServices");
}
