namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in applying entries before the leader's own WAL has synced them.</summary>
internal static class EarlyApplyBugs
{
    private const string ApplyQueue = "KvStore.Core/Node/Replicas/ApplyQueue.cs";
    private const string FlushWorker = "KvStore.Core/Storage/Compaction/FlushWorker.cs";
    private const string RaftNode = "KvStore.Core/Raft/RaftNode.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("flush-ahead-of-wal", "a flush stores only what the WAL has synced",
            new PlantedEdit(FlushWorker, "!engine.FlushGate.TryPass(_requiredByJob)", "false")),
        new("position-before-freeze", "a flush waits for every entry that it has frozen",
            new PlantedEdit(FlushWorker, "partition is null", "(_requiredByJob = engine.FlushGate.Required) >= default(Lsn) && partition is null"),
            new PlantedEdit(FlushWorker, "_requiredByJob = engine.FlushGate.Required;", ""))
        {
            Story = "A_flush_waits_for_the_WAL",
        },
        new("flush-not-woken", "a flush continues when the WAL has caught up",
            new PlantedEdit("KvStore.Core/Storage/Compaction/FlushGate.cs", "wake();", ""))
        {
            Story = "A_flush_waits_for_the_WAL",
        },
        new("follower-applies-early", "a follower applies only what its WAL has synced",
            new PlantedEdit(RaftNode, "Commit > Durable && Role == RaftRole.Leader", "Commit > Durable")),
        new("configuration-applied-early", "a configuration is applied when the WAL has synced it",
            new PlantedEdit("KvStore.Core/Raft/LeaderRole.cs", "log.CommitBeforeUnsyncedConfiguration", "log.Commit"))
        {
            Story = "A_configuration_waits_for_the_WAL",
        },
        new("stale-limit-after-demotion", "a deposed leader applies only what its WAL has synced",
            new PlantedEdit(ApplyQueue, "WaitsForCapacity = false;", "WaitsForCapacity = false; Planted.WallMs = (long)raft.Applicable.Value;"),
            new PlantedEdit(ApplyQueue, "index <= raft.Applicable", "(long)index.Value <= Planted.WallMs"))
        {
            Story = "A_primary_that_a_configuration_deposes",
        },
        new("unbounded-wal-queue", "the writes that wait for the primary's WAL are limited",
            new PlantedEdit("KvStore.Core/Node/Replicas/Writes/WriteChecks.cs", "shard.Log.Wal.PendingBytes", "0L"))
        {
            Story = "Writes_are_refused_when_too_many_wait_for_the_WAL",
        },
        new("acked-by-unsynced-primary", "acked_by names the primary only after its sync",
            new PlantedEdit(ApplyQueue, "index <= raft.Durable", "true")),
        new("fast-ack-at-commit", "a fast write waits for the primary's disk, also when it is committed",
            new PlantedEdit(ApplyQueue, "shard.OnApplied();", "shard.OnApplied(); writes.OnDurable(index, store, Context.Self, shard.NowNs);")),
    ];
}
