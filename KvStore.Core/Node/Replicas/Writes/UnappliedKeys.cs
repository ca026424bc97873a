using KvStore.Core.Primitives;

namespace KvStore.Core.Node.Replicas.Writes;

/// <summary>Finds the last entry that writes a key, among those that a leader has not applied yet.</summary>
internal sealed class UnappliedKeys
{
    private readonly Dictionary<ulong, LogIndex> _last = [];
    private readonly Queue<(ulong Hash, LogIndex Index)> _writes = new();
    private LogIndex _lastOfAll;

    /// <summary>The last entry that has been added.</summary>
    public LogIndex Through { get; set; }

    /// <summary>Entries are added in the order of the log.</summary>
    public void Add(LogIndex index, ReadOnlySpan<byte> key)
    {
        var hash = KeySet.HashOf(key);
        _last[hash] = index;
        _writes.Enqueue((hash, index));
    }

    /// <summary>Adds an entry that counts as a write to all keys.</summary>
    public void AddAll(LogIndex index) => _lastOfAll = index;

    /// <summary>Looks only at the set's single keys. Without such a write, the result is an applied index.</summary>
    public LogIndex LastWriteOf(KeySet keys)
    {
        var last = _lastOfAll;
        foreach (var hash in keys.Hashes)
            if (_last.TryGetValue(hash, out var index) && index > last) last = index;
        return last;
    }

    public void Forget(LogIndex applied)
    {
        if (Through < applied) Through = applied;
        while (_writes.TryPeek(out var write) && write.Index <= applied)
        {
            _writes.Dequeue();
            if (_last.GetValueOrDefault(write.Hash) == write.Index) _last.Remove(write.Hash);
        }

        if (_writes is not { Count: 0, Capacity: > KeyCounts.KeptCapacity }) return;
        _writes.TrimExcess();
        _last.TrimExcess();
    }
}
