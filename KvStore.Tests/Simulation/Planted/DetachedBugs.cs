namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in what becomes of writes that are acknowledged, but not in the log that counts.</summary>
internal static class DetachedBugs
{
    private const string ConflictRule = "KvStore.Core/Node/FastWrites/StateMachine/ConflictRule.cs";
    private const string DetachedRecovery = "KvStore.Core/Node/FastWrites/Replicas/DetachedRecovery.cs";
    private const string DetachedList = "KvStore.Core/Node/FastWrites/Replicas/DetachedList.cs";
    private const string DetachedWrites = "KvStore.Core/Node/FastWrites/Replicas/DetachedWrites.cs";
    private const string Merging = "KvStore.Core/Node/FastWrites/StateMachine/MergeApplier.cs";
    private const string Partition = "KvStore.Core/Node/Replicas/Replica.cs";
    private const string Shard = "KvStore.Core/Node/Replicas/Shard.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("commit-index-forgotten", "a node that starts alone shows what it had",
            new PlantedEdit(Shard, "replica.Raft.Commit != replica.LoggedCommit", "replica.Raft.Commit < replica.LoggedCommit"))
        {
            Story = "LoneStartTests",
        },
        new("cut-without-salvage", "a fast write survives the loss of its place in the log",
            new PlantedEdit(Partition, "Detached.Salvage(from);", "")),
        new("removed-without-salvage", "a fast write survives its replica",
            new PlantedEdit(Shard, "replica.Detached.SalvageAll();", ""))
        {
            Story = "SalvageTests",
        },
        new("former-log-unread", "a fast write survives the removal of its node",
            new PlantedEdit(DetachedRecovery, "_left.Add(partition, left = []);", "left = [];"))
        {
            Story = "SalvageTests",
        },
        new("merge-passes-another", "a merge covers all earlier writes of its node",
            new PlantedEdit(DetachedList, "bytes += write.Bytes;", "if (write.Time == FirstTime && Count > 1) continue; bytes += write.Bytes;"))
        {
            Story = "DetachedListTests",
        },
        new("merge-sent-early", "a log is truncated before its node's writes are merged",
            new PlantedEdit(DetachedWrites, "raft.Log.TermAt(raft.Applied) == raft.Term", "raft.Applied > LogIndex.Zero"))
        {
            Story = "They_are_there_although_the_node_took_another_write",
        },
        new("merge-repeated", "a write is merged once",
            new PlantedEdit(Merging, "write.Time <= records.Mark", "write.Time == 0"))
        {
            Story = "MergeApplierTests",
        },
        new("merge-over-unseen", "a primary's write stays if the other one did not know it",
            new PlantedEdit(ConflictRule, "other.Base <= seen", "other.Base.Value > 0"))
        {
            Story = "ConflictRuleTests",
        },
        new("own-fast-write-unknown", "a node knows the fast writes that it has shown",
            new PlantedEdit(ConflictRule, "other.Revision.Timestamp.Node == write.Node", "write.Node.IsNone"))
        {
            Story = "ConflictRuleTests",
        },
        new("own-strong-write-known", "a node does not know its own strong writes before they are applied",
            new PlantedEdit(ConflictRule, "other.IsFast", "other.Revision.Timestamp.Ticks > 0"))
        {
            Story = "ConflictRuleTests",
        },
        new("merge-by-wrong-clock", "a clock that ran ahead does no harm after the merge",
            new PlantedEdit(Merging, "Math.Min(write.Time, header.Ticks)", "write.Time"))
        {
            Story = "MergeApplierTests",
        },
        new("rival-not-journalled", "of two cut-off nodes' writes none vanishes without a trace",
            new PlantedEdit(ConflictRule, "record.Revision.Version.Index > write.Seen", "write.Node.IsNone"))
        {
            Story = "MergeApplierTests",
        },
        new("floor-not-asked", "nothing that was deleted long ago comes back",
            new PlantedEdit(ConflictRule, "gcHorizon <= seen ? ConflictReason.None : ConflictReason.BelowFloor", "ConflictReason.None"))
        {
            Story = "MergeApplierTests",
        },
        new("dead-record-asked", "what is dead below the GC horizon counts as none, whether a replica has dropped it or not",
            new PlantedEdit("KvStore.Core/Storage/ReadContext.cs", "info.IsGone(index, _view!.GcHorizon, _state.TimeMs)", "index.Value == 0"))
        {
            Story = "MergeApplierTests",
        },
        new("floor-passes-unmerged", "a new key of a cut-off node does not lose to nothing",
            new PlantedEdit(Shard, "MergeQueues.Find(replica.Id)?.Writes.LeastSeen ?? replica.Store.Durable.Index", "replica.Store.Durable.Index"))
        {
            Story = "A_GC_horizon_does_not_pass_what_an_unmerged_write_had_seen",
        },
    ];
}
