using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Simulation.Backup;

/// <summary>Cuts and increments under random faults. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
internal sealed class BackupSeedsTests
{
    private const int DefaultSeeds = 40;

    [Test]
    [Slow]
    public void Each_restore_point_is_a_state_that_the_cluster_had()
    {
        var counts = SeededRuns.Check(
            nameof(BackupSeedsTests), DefaultSeeds, BackupRun.Check,
            "failed attempts", "full partitions", "forced recoveries", "compactions", "saves beside detached writes");
        counts?["cuts"].ShouldBeGreaterThan(5 * SimulationTests.Setting("KVD_SIM_SEEDS", DefaultSeeds));
    }
}
