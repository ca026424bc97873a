namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the consensus core.</summary>
internal static class RaftBugs
{
    private const string Election = "KvStore.Core/Raft/Election.cs";
    private const string Leadership = "KvStore.Core/Raft/LeaderRole.cs";
    private const string ReplicaLog = "KvStore.Core/Raft/ReplicaLog.cs";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("vote-before-sync", "a vote is durable before it is sent",
            new PlantedEdit(Election, "outbox.Grant(request, afterDurable: true);", "outbox.Grant(request, afterDurable: false);"))
        {
            Story = "RaftGoldenTests",
        },
        new("vote-twice", "one vote in a term",
            new PlantedEdit(Election, "state.Vote == request.From || (state.Vote.IsNone && state.Leader.IsNone)", "true")),
        new("vote-for-anybody", "a leader has everything that is committed",
            new PlantedEdit(
                ReplicaLog, "lastTerm > Entries.LastTerm || (lastTerm == Entries.LastTerm && lastIndex >= Entries.LastIndex)", "true")),
        new("fixed-campaign-timeout", "a live majority elects a leader, however long a vote takes",
            new PlantedEdit(Election, "state.Campaigns && !_tally.HasDenial && !log.HasUnappliedConfiguration", "nowMs < 0")),
        new("commit-earlier-term", "an entry of an earlier term is committed by one of the own term alone (Raft paper, figure 8)",
            new PlantedEdit(Leadership, "index <= log.Commit || log.Entries.TermAt(index) != state.Term", "index <= log.Commit"))
        {
            Story = "RaftGoldenTests",
        },
        new("leader-counts-unsynced", "the leader counts its own entry when it is durable",
            new PlantedEdit(
                Leadership, "_replicator.MajorityIndex(state.Configuration, log.Durable)",
                "_replicator.MajorityIndex(state.Configuration, log.Entries.LastIndex)")),
        new("apply-before-commit", "only what is committed is applied",
            new PlantedEdit(ReplicaLog, "LogIndex.Min(Commit, Durable)", "Durable")),
        new("follower-acks-unsynced", "a follower acknowledges what is durable",
            new PlantedEdit(
                "KvStore.Core/Raft/FollowerRole.cs", "state.AfterTermDurable || log.Matched > log.Durable", "state.AfterTermDurable")),
        new("forget-truncation", "what contradicts the leader's log is cut",
            new PlantedEdit(ReplicaLog, "if (Entries.TermAt(index) == entries[offset].Term) continue;", "continue;")),
        new("read-unconfirmed", "a quorum read is answered only by a node that still leads",
            new PlantedEdit("KvStore.Core/Raft/ReadRounds.cs", "Asked == 0 || !_answers.IsWon(configuration)", "Asked == 0"))
        {
            Story = "RaftGoldenTests",
        },
        new("read-before-term-start", "a new leader reads when it has committed in its term",
            new PlantedEdit(Leadership, "HasCommittedInTerm ? _reads.Join() : null", "_reads.Join()"))
        {
            Story = "Thesis_6_4",
        },
    ];
}
