using KvStore.Tests.Simulation.Runs;
using NUnit.Framework;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>
/// rollback, restore, sync and import among expiries, leases, concurrent writers, late merges and clock jumps.
/// KVD_SIM_SEEDS and KVD_SIM_FIRST choose other seeds.
/// </summary>
[Parallelizable]
internal sealed class UndoModelTests
{
    [Test]
    [Slow]
    public void Only_planned_keys_change_and_status_0_means_the_wanted_state() => _ = SeededRuns.Check(
        nameof(UndoModelTests), defaultSeeds: 30, (seed, count) => UndoRun.CheckAsync(seed, count).GetAwaiter().GetResult(),
        "rollback done", "rollback failed", "rollback done after a jump", "rollback failed after a jump", "restore done",
        "restore failed", "sync done", "sync failed", "import done", "merges", "concurrent writes", "skipped keys",
        "rollback of manual changes done");

    [Test]
    [Slow]
    public void A_rollback_of_manual_changes_leaves_every_later_write_of_a_program() => _ = SeededRuns.Check(
        nameof(ManualUndoRun), defaultSeeds: 20, (seed, count) => ManualUndoRun.CheckAsync(seed, count).GetAwaiter().GetResult(),
        "undone keys", "skipped keys", "manual merges", "merges of programs", "crashes", "concurrent writes");
}
