using System.Text;
using KvStore.Core.Node.Replicas.Replication;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;

namespace KvStore.Tests.Simulation.Coordination;

/// <param name="SentMs">When a primary sent it first.</param>
internal sealed record SentEntry(ulong Index, long SentMs, byte[] Payload);

/// <summary>
/// Collects the entries with keys of <see cref="CoordinationHistory.Prefix"/> from what primaries send, and tells in the end which of them were committed. A
/// committed entry was sent at least once, and these entries are too small for fragments.
/// </summary>
internal sealed class SentLog(SimWorld world)
{
    private static readonly byte[] s_prefix = Encoding.UTF8.GetBytes(CoordinationHistory.Prefix);

    private readonly Dictionary<(PartitionId Partition, Term Term, LogIndex Index), SentEntry> _entries = [];

    /// <summary>The first entry of each term, and the term of the entry before it.</summary>
    private readonly Dictionary<(PartitionId Partition, Term Term), (LogIndex Index, Term Before, long SentMs)> _terms = [];

    public void OnSent(NodeId from, PeerFrame type, byte[] frame)
    {
        if (type != PeerFrame.Raft) return;
        var nowMs = world.NowNs / 1_000_000;
        for (ReadOnlySpan<byte> body = frame; RaftBatch.TryTake(ref body, out var partition, out var bytes);)
        {
            if (!RaftBatch.TryDecode(bytes, out var message, out var entries) || message.Type != RaftMessageType.Append) continue;
            for (var (index, before) = (message.Index.Next, message.LogTerm); RaftBatch.TryTakeEntry(ref entries, out var term, out var payload);)
            {
                if (term != before) _terms.TryAdd((partition, term), (index, before, nowMs));
                if (IsWanted(payload)) _entries.TryAdd((partition, term, index), new SentEntry(index.Value, nowMs, payload.ToArray()));
                (index, before) = (index.Next, term);
            }
        }
    }

    /// <summary>Returns the log that ends with a committed entry, and the time at which the term of each entry began.</summary>
    public List<(SentEntry Entry, long TermBeganMs)> Through(PartitionId partition, Term term, LogIndex last)
    {
        var byTerm = _entries.Where(entry => entry.Key.Partition == partition).ToLookup(entry => entry.Key.Term, entry => entry.Value);
        var log = new List<(SentEntry Entry, long TermBeganMs)>();
        for (; _terms.TryGetValue((partition, term), out var first); (term, last) = (first.Before, first.Index.Previous))
            log.AddRange(byTerm[term].Where(entry => entry.Index <= last.Value).Select(entry => (entry, first.SentMs)));
        return [.. log.OrderBy(entry => entry.Entry.Index)];
    }

    /// <summary>Whether a new primary of a partition has sent its first entry within a period.</summary>
    public bool HasElection(PartitionId partition, long fromMs, long untilMs) =>
        _terms.Any(term => term.Key.Partition == partition && term.Value.SentMs >= fromMs && term.Value.SentMs <= untilMs);

    public static WriteOperations OperationsOf(ReadOnlySpan<byte> payload) =>
        EntryHeader.Read(payload).Kind == EntryKind.Merge ? EntryOperations.OfMerge(payload) : EntryOperations.Of(payload);

    private static bool IsWanted(ReadOnlySpan<byte> payload)
    {
        if (EntryHeader.Read(payload) is not { Kind: EntryKind.Write or EntryKind.Merge, IsSystem: false }) return false;
        var operations = OperationsOf(payload);
        return operations.MoveNext() && operations.Current.Key.StartsWith(s_prefix);
    }
}
