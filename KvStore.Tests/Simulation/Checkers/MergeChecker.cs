using KvStore.Core.Node;
using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Raft;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>A merge that was committed.</summary>
/// <param name="Seen">The last entry that the write's author may have known, as its node says.</param>
/// <param name="TimeMs">The time of its entry.</param>
internal readonly record struct ObservedMerge(RecordVersion At, ulong Seen, long TimeMs = 0);

/// <summary>Listens to what primaries replicate: where in its log each partition has merged which fast write.</summary>
internal sealed class MergeChecker
{
    private readonly Dictionary<(PartitionId Partition, LogIndex Index, Term Term), (MergeHead, long)> _logged = [];
    private readonly Dictionary<(ushort Partition, ushort Node, ulong Ticks), ObservedMerge> _merged = [];

    /// <summary>The first committed merge of each write. Later ones are repeats.</summary>
    public IReadOnlyDictionary<(ushort Partition, ushort Node, ulong Ticks), ObservedMerge> Merged => _merged;

    /// <summary>A primary sends an entry.</summary>
    public void OnSent(PartitionId partition, LogIndex index, Term term, ReadOnlySpan<byte> payload)
    {
        if (payload[0] == (byte)EntryKind.Merge)
            _logged[(partition, index, term)] =
                (MergeHead.Read(payload), HybridTime.MsOf(EntryHeader.Read(payload).Ticks));
    }

    /// <summary>Looks at which of the merges are committed.</summary>
    public void Look(IEnumerable<KvNode> running)
    {
        if (_logged.Count == 0) return;
        var replicas = running.SelectMany(node => node.Replicas).ToLookup(replica => replica.Id);
        foreach (var (place, (write, timeMs)) in _logged.OrderBy(merge => merge.Key.Index).ToList())
        {
            if (replicas[place.Partition].FirstOrDefault(replica => Knows(replica.Raft, place.Index, place.Term)) is not { Raft.Log: var log }) continue;
            _logged.Remove(place);
            if (log.TermAt(LogIndex.Max(place.Index, log.SnapshotIndex)) == place.Term)
                _merged.TryAdd((place.Partition.Value, write.Node.Value, write.Time),
                    new(new RecordVersion(place.Term.Value, place.Index.Value), write.Seen.Value, timeMs));
        }
    }

    /// <summary>
    /// Whether a replica knows what became of an entry. Its log may have dropped the entry since the last look. If a later one of the same term is committed,
    /// so is this one.
    /// </summary>
    private static bool Knows(RaftNode raft, LogIndex index, Term term) =>
        raft.Commit >= index && (index >= raft.Log.SnapshotIndex || raft.Log.SnapshotTerm == term);
}
