using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;

namespace KvStore.Tests.Simulation.KeyHistories;

/// <summary>Key histories under random faults. KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.</summary>
internal sealed class HistorySeedsTests
{
    [Test]
    [Slow]
    public void Each_history_equals_the_committed_changes() => _ = SeededRuns.Check(
        nameof(HistorySeedsTests), defaultSeeds: 20, HistoryRun.Check,
        "puts by Token", "Delete", "Purge", "Baseline", "merges", "policy changes", "histories read");
}
