using KvStore.Core.Node;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>
/// Observes Raft messages and the acknowledgements of primaries, and checks after each restart that a replica still has its term, its vote and the entries that
/// it acknowledged as durable. A replica must not acknowledge anything that a power cut could undo.
/// </summary>
internal sealed class DurableStateChecker
{
    private readonly Dictionary<(PartitionId, ReplicaId), Acknowledged> _replicas = [];
    private readonly List<string> _contradictions = [];
    private readonly AcknowledgedEntries _acknowledged;

    public DurableStateChecker(AcknowledgedEntries acknowledged) => _acknowledged = acknowledged;

    /// <summary>What one replica has said. The entries count only in the term in which they were acknowledged: a later leader may cut them.</summary>
    private sealed class Acknowledged
    {
        public ulong Boot { get; set; }

        public Term Term { get; set; }

        public Term VoteTerm { get; set; }

        public ReplicaId Vote { get; set; }

        public Term EntriesTerm { get; set; }

        public LogIndex Entries { get; set; }

        /// <summary>The term in which it told another replica to campaign, and its last index then.</summary>
        public (Term Term, LogIndex Last) GivenAway { get; set; }

        public void HasEntries(Term term, LogIndex through)
        {
            if (term < EntriesTerm) return;
            Entries = term > EntriesTerm ? through : LogIndex.Max(Entries, through);
            EntriesTerm = term;
        }
    }

    /// <summary>A frame leaves a node.</summary>
    public void OnSent(long nowNs, NodeId from, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (type != PeerFrame.Raft) return;
        while (RaftBatch.TryTake(ref body, out var partition, out var bytes))
            if (RaftBatch.TryDecode(bytes, out var message, out _)) OnMessage(nowNs, partition, from, message);
    }

    /// <summary>Looks at all running nodes.</summary>
    /// <returns>The violations since the last check.</returns>
    public IReadOnlyList<string> Look(IEnumerable<KvNode> running)
    {
        List<string> problems = [.. _contradictions];
        _contradictions.Clear();
        foreach (var node in running)
        {
            foreach (var replica in node.Replicas)
            {
                var acknowledged = Of(replica.Id, replica.Raft.Self);
                if (acknowledged.Boot != node.Identity.Boot)
                {
                    acknowledged.Boot = node.Identity.Boot;
                    problems.AddRange(Broken(acknowledged, replica.Raft)
                        .Select(broken => $"partition {replica.Id}, {node.Self} after its start {node.Identity.Boot}: {broken}"));
                }

                if (replica.Raft.Role != RaftRole.Leader) continue;
                acknowledged.HasEntries(replica.Raft.Term, replica.Writes.NewestAcknowledged);
                if (acknowledged.GivenAway.Term == replica.Raft.Term && replica.Writes.NewestAcknowledged > acknowledged.GivenAway.Last)
                    problems.Add(
                        $"partition {replica.Id}, {node.Self}: acknowledged entry {replica.Writes.NewestAcknowledged} on its own disk alone after it had told "
                        + $"another replica to campaign, when {acknowledged.GivenAway.Last} was its last");
            }
        }

        return problems;
    }

    private void OnMessage(long nowNs, PartitionId partition, NodeId from, in RaftMessage message)
    {
        var acknowledged = Of(partition, message.From);
        var isGrantedPreVote = message.Type == RaftMessageType.PreVoteReply && message.Reject == RejectReason.None;
        if (message.Type != RaftMessageType.PreVote && !isGrantedPreVote && message.Term > acknowledged.Term) acknowledged.Term = message.Term;
        switch (message.Type)
        {
            case RaftMessageType.Vote:
                OnVote(partition, from, acknowledged, message.Term, message.From);
                break;
            case RaftMessageType.VoteReply when message.Reject == RejectReason.None:
                OnVote(partition, from, acknowledged, message.Term, message.To);
                break;
            case RaftMessageType.TimeoutNow:
                acknowledged.GivenAway = (message.Term, message.Index);
                break;
            case RaftMessageType.AppendReply when message.Reject == RejectReason.None:
                acknowledged.HasEntries(message.Term, message.Index);
                _acknowledged.Add(partition, from, message.Term, message.Index, nowNs);
                break;
        }
    }

    private void OnVote(PartitionId partition, NodeId node, Acknowledged acknowledged, Term term, ReplicaId candidate)
    {
        if (term == acknowledged.VoteTerm && candidate != acknowledged.Vote)
            _contradictions.Add($"partition {partition}, {node}: voted in term {term} for replica {acknowledged.Vote} and for replica {candidate}");
        if (term < acknowledged.VoteTerm) return;
        acknowledged.VoteTerm = term;
        acknowledged.Vote = candidate;
    }

    private static IEnumerable<string> Broken(Acknowledged acknowledged, RaftNode raft)
    {
        if (raft.Term < acknowledged.Term) yield return $"it told term {acknowledged.Term} and is in term {raft.Term}";
        if (raft.Term == acknowledged.VoteTerm && raft.HardState.Vote != acknowledged.Vote)
            yield return $"it voted for replica {acknowledged.Vote} in term {acknowledged.VoteTerm} and knows of "
                + $"{(raft.HardState.Vote.IsNone ? "no vote" : $"a vote for {raft.HardState.Vote}")}";
        if (raft.Term == acknowledged.EntriesTerm && raft.Log.LastIndex < acknowledged.Entries)
            yield return $"it acknowledged entries through {acknowledged.Entries} in term {acknowledged.EntriesTerm} and has them through {raft.Log.LastIndex}";
    }

    private Acknowledged Of(PartitionId partition, ReplicaId replica)
    {
        if (!_replicas.TryGetValue((partition, replica), out var acknowledged)) _replicas.Add((partition, replica), acknowledged = new Acknowledged());
        return acknowledged;
    }
}
