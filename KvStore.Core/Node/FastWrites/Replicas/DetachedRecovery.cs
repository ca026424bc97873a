using KvStore.Core.Node.FastWrites.StateMachine;
using KvStore.Core.Node.StateMachine;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// Recovers the lists of detached writes from the WAL. Some of their writes may be merged already: the
/// <see cref="MergeMark"/>
/// says which.
/// </summary>
internal sealed class DetachedRecovery
{
    private readonly Dictionary<PartitionId, DetachedList> _lists = [];
    private readonly Dictionary<PartitionId, LogIndex> _commits = [];
    private readonly Dictionary<PartitionId, LogIndex> _ends = [];
    private readonly Dictionary<PartitionId, List<LeftEntry>> _left = [];

    /// <summary>The lists of all partitions, including those that no longer have a replica on this node.</summary>
    public IEnumerable<(PartitionId Partition, DetachedList Writes)> Lists =>
        _lists.Where(list => !list.Value.IsEmpty).Select(list => (list.Key, list.Value));

    /// <summary>
    /// Returns the uncommitted fast writes of a node in an abandoned log, and the known commit index of that log. No other node may have these writes.
    /// </summary>
    public (LogIndex Commit, IReadOnlyList<LeftEntry> Entries) LeftOf(PartitionId partition, NodeId author) => (
        _commits.GetValueOrDefault(partition),
        [.. _left.GetValueOrDefault(partition, [])
            .Where(entry => entry.Author == author && _lists.GetValueOrDefault(partition)?.Contains(entry.Time) != true)]);

    /// <summary>Returns all writes that only this WAL may have. The caller abandons the whole WAL.</summary>
    /// <param name="author">The node that wrote the WAL.</param>
    public Dictionary<PartitionId, DetachedList> AllOf(NodeId author)
    {
        foreach (var partition in _ends.Keys.ToList())
        {
            var (commit, left) = LeftOf(partition, author);
            OnLogGone(partition);
            foreach (var entry in left)
            {
                var write = new DetachedWrite(entry.Time, commit, entry.Bytes) { Entry = entry.Index };
                write.PlaceAt(entry.Address, entry.Lsn);
                ListOf(partition).Add(write);
            }
        }

        return Lists.ToDictionary(list => list.Partition, list => list.Writes);
    }

    /// <summary>The same for a part of a corrupt WAL. The other parts may hold entries and truncations, so only the committed entries are certain.</summary>
    public Dictionary<PartitionId, DetachedList> SalvagedOf(NodeId author)
    {
        var lists = AllOf(author);
        foreach (var (partition, list) in lists) list.LowerSeen(_commits.GetValueOrDefault(partition));
        return lists;
    }

    public void OnHardState(PartitionId partition, in HardStateRecord state)
    {
        var commit = _commits[partition] = state.Commit;
        if (_left.TryGetValue(partition, out var left)) left.RemoveAll(entry => entry.Index <= commit);
    }

    public void OnEntry(PartitionId partition, LogIndex index) => _ends[partition] = index;

    /// <summary>Notes an entry of an abandoned log, which no replica on this node continues.</summary>
    public void OnLeftEntry(PartitionId partition, LogIndex index, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
    {
        if (index <= _commits.GetValueOrDefault(partition)) return; // The entry was committed, and then rewritten (PinnedLog).
        if (payload.Length < EntryHeader.Size || !WriteEntry.IsFast(payload, out var header)) return;
        if (!_left.TryGetValue(partition, out var left)) _left.Add(partition, left = []);
        left.Add(new LeftEntry(index, header.Origin, header.Ticks, address, lsn, payload.Length - EntryHeader.Size));
    }

    public void OnWrite(PartitionId partition, Lsn lsn, WalAddress address, ReadOnlySpan<byte> payload)
    {
        var list = ListOf(partition);
        var write = new DetachedWrite(
            RecordPayload.Number(payload, 0), new LogIndex(RecordPayload.Number(payload, 1)), payload.Length - WalRecordHeader.DetachedPrefixBytes);
        write.PlaceAt(address, lsn);
        list.Remove(RecordPayload.Number(payload, 2));
        list.Add(write);
    }

    public void OnRelease(PartitionId partition, Lsn through)
    {
        if (_lists.TryGetValue(partition, out var list)) list.Release(through);
    }

    /// <summary>
    /// The partition's log was truncated after an entry. Its fast writes were salvaged before. Committed entries are never lost: a truncation below the
    /// commit index only precedes their rewrite (PinnedLog).
    /// </summary>
    public void OnCut(PartitionId partition, LogIndex last)
    {
        last = LogIndex.Max(last, _commits.GetValueOrDefault(partition));
        if (_lists.TryGetValue(partition, out var list)) list.LowerSeen(last);
        if (_left.TryGetValue(partition, out var left)) left.RemoveAll(entry => entry.Index > last);
    }

    /// <summary>The partition's log was replaced by a snapshot, or removed. Only its committed entries are certain.</summary>
    public void OnLogGone(PartitionId partition)
    {
        var commit = _commits.GetValueOrDefault(partition);
        if (_ends.Remove(partition, out var end) && end > commit) OnCut(partition, commit);
    }

    private DetachedList ListOf(PartitionId partition)
    {
        if (!_lists.TryGetValue(partition, out var list)) _lists.Add(partition, list = new DetachedList());
        return list;
    }
}

/// <summary>A fast write in an abandoned log.</summary>
/// <param name="Author">The node that acknowledged it.</param>
/// <param name="Time">Identifies the write, together with the author.</param>
/// <param name="Bytes">The size of its operations.</param>
internal readonly record struct LeftEntry(LogIndex Index, NodeId Author, ulong Time, WalAddress Address, Lsn Lsn, int Bytes);
