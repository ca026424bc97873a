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
    public void No_undo_and_no_rollback_writes_a_wrong_record_or_claims_a_false_success() => _ = SeededRuns.Check(
        nameof(No_undo_and_no_rollback_writes_a_wrong_record_or_claims_a_false_success), defaultSeeds: 40,
        (seed, count) => OracleRun.CheckAsync(seed, count).GetAwaiter().GetResult(),
        "undo done", "undo refused", "undo done after a jump", "rollback done", "rollback refused", "rollback partial",
        "late commands", "merges of programs", "crashes", "races", "interruptions", "ageing", "nested policies");

    [TestCase(491UL, Description = "a program replaces a leased key under a prefix that is being deleted")]
    [TestCase(926UL, Description = "the report of a jump overtakes that of an inferred one")]
    [Slow]
    public Task A_seed_that_has_found_a_fault_passes(ulong seed) => OracleRun.CheckAsync(seed, (_, _) => { });
}
