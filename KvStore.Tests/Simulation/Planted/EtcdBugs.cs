namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes with etcd calls, their latches, and the history.</summary>
internal static class EtcdBugs
{
    private const string Latches = "KvStore.Core/Node/Replicas/Writes/Latches.cs";
    private const string Call = "KvStore.Core/Node/Etcd/Requests/RoutedEtcdCall.cs";
    private const string Reads = "KvStore.Core/Node/Replicas/Reads/ReplicaReads.cs";
    private const string Poll = "KvStore.Core/Node/Requests/Etcd/ReadHistory.cs";
    private const string History = "KvStore.Core/Node/Etcd/StateMachine/";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("latch-before-apply", "a latch is granted when the writes to its keys are applied",
            new PlantedEdit(Latches, "raft.Applied >= (latch.LastConflict ??= LastConflictOf(latch))", "true")),
        new("plain-write-passes-latch", "a plain write waits behind a latch on its keys",
            new PlantedEdit(Latches, "IsEmpty || write.IsSystem || write.IsDetached", "true")),
        new("latch-ignores-lease-end", "the end of a lease counts as a write to all keys",
            new PlantedEdit(
                Latches, "operation.Kind is WriteKind.Revoke or WriteOperationView.DeleteRange", "operation.Kind is WriteOperationView.DeleteRange"))
        {
            Story = "A_call_waits_for_the_end_of_a_lease",
        },
        new("latch-ignores-range-deletion", "the deletion of a range counts as a write to all keys",
            new PlantedEdit(Latches, "operation.Kind is WriteKind.Revoke or WriteOperationView.DeleteRange", "operation.Kind is WriteKind.Revoke")),
        new("resume-ignores-deletions", "a watch resumes only if the dropped rows have deleted none of its keys",
            new PlantedEdit(History + "WatchResume.cs", "history.Deleted?.Excludes(keys, start, oldest) == true", "true")),
        new("resume-ignores-overwritten", "a watch resumes only if no kept row has replaced a put of the dropped ones",
            new PlantedEdit(History + "WatchResume.cs", "change.Previous?.ModRevision < oldest", "change.Previous?.ModRevision <= start")),
        new("latch-ignores-compaction", "a latch waits for a compaction that is in the log",
            new PlantedEdit(Latches, "if (header.IsSystem) keys.AddAll(index);", "")),
        new("latch-survives-merge", "a merge voids the granted latches",
            new PlantedEdit("KvStore.Core/Node/FastWrites/Replicas/MergeReceiver.cs", "_replica.Latches.OnMerge();", ""))
        {
            Story = "A_call_begins_again_if_a_merge_enters_the_log",
        },
        new("latch-survives-term", "a latch ends with its term",
            new PlantedEdit(Latches, "raft.Role != RaftRole.Leader || latch.Term != raft.Term", "raft.Role != RaftRole.Leader && !latch.IsGranted"),
            new PlantedEdit(Latches, "!own.IsReleased && own.Term == raft.Term", "!own.IsReleased"))
        {
            Story = "A_call_begins_again_if_another_primary_has_led",
        },
        new("call-without-barrier", "a majority confirms the primary before an etcd call reads",
            new PlantedEdit(Call, "check.MayWrite || check.IsSerializable", "true"))
        {
            Story = "A_deposed_primary_answers_no_call_from_its_old_state",
        },
        new("failed-compare-unconfirmed", "a call that writes nothing needs a confirmed primary",
            new PlantedEdit(Call, "!_needsConfirmation", "true"))
        {
            Story = "A_deposed_primary_reports_no_failed_comparison",
        },
        new("error-unconfirmed", "a call that fails needs a confirmed primary",
            new PlantedEdit(Call, "failure.Kind != EtcdFailure.TimedOut", "failure.Kind == EtcdFailure.TimedOut"))
        {
            Story = "A_deposed_primary_reports_no_missing_lease",
        },
        new("joined-round-unconfirmed", "a round that a latch has joined must be confirmed",
            new PlantedEdit(Reads, "read.Round <= _confirmedRound", "read.Round <= _confirmedRound + 1"))
        {
            Story = "A_deposed_primary_reports_no_failed_comparison_that_has_waited",
        },
        new("confirmation-of-later-term", "a call is confirmed in the term in which it has read",
            new PlantedEdit(Reads, "term != raft.Term", "term > raft.Term"))
        {
            Story = "A_confirmation_counts_only_in_the_term_of_the_read",
        },
        new("call-before-own-term", "a new primary skips no confirmation until it has applied an entry",
            new PlantedEdit(Reads, "read.SkipsConfirmation && HoldsAllAcknowledged", "read.SkipsConfirmation"))
        {
            Story = "A_barrier_without_a_confirmation_waits",
        },
        new("call-before-apply", "a call sees all that was committed when it arrived",
            new PlantedEdit(Reads, "EndWhenApplied(read, raft.Commit);", "EndWhenApplied(read, raft.Applied);"))
        {
            Story = "A_barrier_without_a_confirmation_waits",
        },
        new("previous-value-unlatched", "a put that returns the previous record reads its key",
            new PlantedEdit("KvStore.Core/Node/Etcd/EtcdValidation.cs", "put.PrevKv || put.IgnoreValue", "put.IgnoreValue"))
        {
            Story = "A_call_sees_an_acknowledged_fast_write",
        },
        new("empty-poll-unconfirmed", "a poll without rows needs a confirmed primary",
            new PlantedEdit(Poll, "_needsConfirmation && !hasRows", "false"))
        {
            Story = "A_deposed_primary_reports_no_progress",
        },
        new("serializable-goes-back", "a serializable read shows what its node has shown",
            new PlantedEdit(Call, "Coordinator.EtcdShown.IsReachedBy(history)", "true"))
        {
            Story = "A_serializable_read_shows_what_its_node_has_shown",
        },
        new("provisional-revision-kept", "a response has the revision that its writes have got",
            new PlantedEdit("KvStore.Core/Node/Etcd/Transaction.cs", "if (record.ModRevision == provisional) record.ModRevision = revision;", "")),
        new("lease-end-without-row", "the end of a lease has a row",
            new PlantedEdit(History + "PlannedEtcdHistory.cs", "isLive || previous is not null", "isLive || (previous is not null && !byLease)")),
        new("merge-without-row", "a merge has a row",
            new PlantedEdit("KvStore.Core/Node/FastWrites/StateMachine/MergeApplier.cs",
                "records.Planned.Finish(committed, EntryOperations.OfMerge(payload));", "")),
        new("page-skips-revision", "a page that has waited in vain covers no revision",
            new PlantedEdit(
                Poll, "EtcdHistoryPage.Read(history, request, term)",
                "EtcdHistoryPage.Read(history, request with { Revision = request.Revision + (_hasWaited ? 1 : 0) }, term)")),
    ];
}
