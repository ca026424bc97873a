using System.Buffers;
using KvStore.Core.Node.Replicas;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Primitives;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>What a node says of its replica in a <see cref="NodeRound"/>.</summary>
/// <param name="Replica">None if the node has no replica of the partition.</param>
/// <param name="ReadIndex">Only in an answer: see <see cref="ReadIndexOf"/>.</param>
internal readonly record struct ReplicaTerm(
    PartitionId Partition, ReplicaId Replica, Term Term, LogIndex ReadIndex = default)
{
    private const int Size = 26;

    public static ReplicaTerm Of(LocalReplica held) => new(held.Id, held.Replica, held.Status.Read().Term);

    public static void Encode(IBufferWriter<byte> output, List<ReplicaTerm> terms)
    {
        var writer = new WireWriter(output);
        foreach (var (partition, replica, term, readIndex) in terms)
        {
            writer.UInt16(partition.Value);
            writer.UInt64(replica.Value);
            writer.UInt64(term.Value);
            writer.UInt64(readIndex.Value);
        }

        writer.Complete();
    }

    /// <exception cref="WireException">The body is truncated.</exception>
    public static List<ReplicaTerm> Decode(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var terms = new List<ReplicaTerm>(body.Length / Size);
        while (reader.Remaining > 0)
        {
            terms.Add(new ReplicaTerm(
                new PartitionId(reader.ReadUInt16()), new ReplicaId(reader.ReadUInt64()),
                new Term(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64())));
        }

        return terms;
    }

    /// <summary>
    /// Returns the index of a leader's state, if this replica confirms that leader, and the state has all that a read
    /// must show. Otherwise 0. Each successor needs the vote of one of the two, which raises that one's term.
    /// </summary>
    public LogIndex ReadIndexOf(LocalReplica leader)
    {
        var (state, group) = (leader.Status.Read(), leader.Status.Configuration);
        var areMajority = group is { IsJoint: false, Voters.Length: <= 3 }
            && Replica != leader.Replica && group.IsVoter(Replica) && group.IsVoter(leader.Replica);
        if (!areMajority || !state.HoldsAllAcknowledged || state.Term != Term) return default;

        // A fast write leaves the overlay only when it is applied, so the overlay is read first.
        if (leader.Store.HasOverlay) return default;
        var applied = leader.Store.Applied;
        return applied.Term == state.Term && applied.Index >= state.Commit ? applied.Index : default;
    }
}

/// <summary>A peer's question in a <see cref="NodeRound"/>. The answer needs neither a shard nor the disk.</summary>
internal readonly ref struct ReadIndexes(List<ReplicaTerm> asked) : IRequest<ReadIndexes>
{
    public static FrameType Type => FrameType.ReadIndexes;

    public static RequestKind? Kind => null;

    public static ReadIndexes Of(ReadOnlySpan<byte> body) => new(ReplicaTerm.Decode(body));

    void IRequest<ReadIndexes>.Run(Coordinator coordinator, in RequestContext context)
    {
        var answers = new List<ReplicaTerm>(asked.Count);
        foreach (var theirs in asked)
        {
            if (!coordinator.HasPartition<ReadIndexes>(theirs.Partition.Value, context)) return;
            answers.Add(coordinator.Reads.Find(theirs.Partition) is { } held
                ? ReplicaTerm.Of(held) with { ReadIndex = theirs.ReadIndexOf(held) }
                : new ReplicaTerm(theirs.Partition, ReplicaId.None, Term.Zero));
        }

        context.Reply(FrameType.ReadIndexesReply, output => ReplicaTerm.Encode(output, answers));
    }
}
