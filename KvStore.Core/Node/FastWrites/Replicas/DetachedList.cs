using KvStore.Core.Primitives;

namespace KvStore.Core.Node.FastWrites.Replicas;

/// <summary>
/// The detached writes of one partition on this node, in the order of their times. The list belongs to the node: it outlives a replica that is removed,
/// and a later one continues with it.
/// </summary>
internal sealed class DetachedList
{
    private static readonly LogIndex s_everything = new(ulong.MaxValue);

    private readonly SortedDictionary<ulong, DetachedWrite> _byTime = [];

    /// <summary>The writes in the order of the WAL. Those that are no longer needed stay until their release is logged.</summary>
    private readonly Queue<DetachedWrite> _byRecord = new();

    public bool IsEmpty => _byTime.Count == 0;

    /// <summary>Whether the list is empty, and all its records are released in the WAL.</summary>
    public bool IsDone => _byTime.Count == 0 && _byRecord.Count == 0;

    public int Count => _byTime.Count;

    /// <summary>How many records the WAL keeps for the list, needed or not.</summary>
    public int Records => _byRecord.Count;

    public long Bytes { get; private set; }

    /// <summary>The time of the first write. The list must not be empty.</summary>
    public ulong FirstTime => _byTime.First().Key;

    /// <summary>When the first write was acknowledged, as far as that is known. The list must not be empty.</summary>
    public ulong FirstTakenAt => Math.Max(FirstTime, _byTime.First().Value.TakenAt);

    /// <summary>The greatest time of all writes that were ever in the list.</summary>
    public ulong LastTime { get; private set; }

    /// <summary>The lowest <see cref="DetachedWrite.Seen"/> of the writes, or the greatest index if the list is empty.</summary>
    public LogIndex LeastSeen { get; private set; } = s_everything;

    public bool Contains(ulong time) => _byTime.ContainsKey(time);

    /// <summary>Adds a write, which replaces one with the same time.</summary>
    public void Add(DetachedWrite write)
    {
        Remove(write.Time);
        _byTime.Add(write.Time, write);
        _byRecord.Enqueue(write);
        Bytes += write.Bytes;
        LastTime = Math.Max(LastTime, write.Time);
        LeastSeen = LogIndex.Min(LeastSeen, write.Seen);
    }

    /// <summary>Adds the writes of another list, which must not be used any more.</summary>
    public void AddAll(DetachedList later)
    {
        foreach (var write in later._byTime.Values) Add(write);
    }

    public void Remove(ulong time)
    {
        if (!_byTime.Remove(time, out var write)) return;
        write.IsLive = false;
        Bytes -= write.Bytes;
        if (IsEmpty) LeastSeen = s_everything;
    }

    /// <summary>Removes the writes up to a time, because they are merged.</summary>
    public void RemoveThrough(ulong time)
    {
        while (!IsEmpty && FirstTime <= time) Remove(FirstTime);
    }

    /// <summary>The log was truncated after an entry. No write may claim to have seen the entries that are gone.</summary>
    public void LowerSeen(LogIndex last)
    {
        foreach (var write in _byTime.Values) write.Seen = LogIndex.Min(write.Seen, last);
        if (!IsEmpty) LeastSeen = LogIndex.Min(LeastSeen, last);
    }

    /// <summary>The first writes, as many as fit into a number of bytes, and at least one. Empty if the WAL does not have the first one yet.</summary>
    public List<DetachedWrite> Front(int maxBytes, int most = int.MaxValue)
    {
        var front = new List<DetachedWrite>();
        var bytes = 0L;
        foreach (var write in _byTime.Values)
        {
            bytes += write.Bytes;
            if (write.Lsn == Lsn.Zero || front.Count == most || (front.Count > 0 && bytes > maxBytes)) break;
            front.Add(write);
        }

        return front;
    }

    /// <summary>Returns live writes whose records are at or before an LSN: as many as fit into a number of bytes, and at least one if there is one.</summary>
    public List<DetachedWrite> Until(Lsn last, int maxBytes)
    {
        var found = new List<DetachedWrite>();
        long capacity = maxBytes;
        foreach (var write in _byRecord)
        {
            if (!write.IsLive || write.Lsn == Lsn.Zero || write.Lsn > last) continue;
            capacity -= write.Bytes;
            if (found.Count > 0 && capacity < 0) break;
            found.Add(write);
        }

        return found;
    }

    /// <summary>The WAL has been told that it need not keep these records.</summary>
    public void Release(Lsn through)
    {
        while (_byRecord.TryPeek(out var oldest) && oldest.Lsn <= through)
        {
            if (oldest.IsLive) Remove(oldest.Time);
            _byRecord.Dequeue();
        }
    }

    /// <summary>Returns the LSN up to which the WAL no longer needs this list's records, or 0 if that has not advanced.</summary>
    public Lsn TakeRelease()
    {
        var through = Lsn.Zero;
        while (_byRecord.TryPeek(out var oldest) && !oldest.IsLive && oldest.Lsn > Lsn.Zero) through = _byRecord.Dequeue().Lsn;
        return through;
    }
}
