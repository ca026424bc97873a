using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Wal;

/// <summary>What each partition still needs from the log. Any thread may set it, and the log's thread reads it.</summary>
internal sealed class Retention
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PartitionId, LogIndex> _applied = [];
    private readonly Dictionary<PartitionId, LogIndex> _wanted = [];

    /// <summary>The segments up to this number are of no use to followers, because this one is corrupt. 0 for none.</summary>
    public ulong UnwantedThrough { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Entries up to <paramref name="through"/> are in synced tables. A lower value than before has no effect.</summary>
    public void SetApplied(PartitionId partition, LogIndex through)
    {
        lock (_lock)
            if (!_applied.TryGetValue(partition, out var known) || known < through) _applied[partition] = through;
    }

    /// <summary>Keeps entries from <paramref name="from"/> on, although they are applied. Null ends this.</summary>
    public void SetWanted(PartitionId partition, LogIndex? from)
    {
        lock (_lock)
        {
            if (from is { } index) _wanted[partition] = index;
            else _wanted.Remove(partition);
        }
    }

    /// <summary>The partition's log starts again, and its indexes now mean other entries.</summary>
    public void Forget(PartitionId partition)
    {
        lock (_lock)
        {
            _applied.Remove(partition);
            _wanted.Remove(partition);
        }
    }

    /// <summary>Whether the log must keep a segment.</summary>
    /// <param name="segment">The oldest.</param>
    /// <param name="keepsWanted">Whether to count entries that are only kept for a follower.</param>
    /// <param name="lastEntries">The last entry of each partition whose entries are not all in synced tables.</param>
    public bool Needs(Segment segment, bool keepsWanted, out Dictionary<PartitionId, LogIndex> lastEntries)
    {
        lastEntries = [];
        var isNeeded = false;
        lock (_lock)
        {
            foreach (var (partition, use) in segment.Uses)
            {
                var isApplied = use.LastEntry == LogIndex.Zero || (_applied.TryGetValue(partition, out var applied) && use.LastEntry <= applied);
                if (!isApplied) lastEntries.Add(partition, use.LastEntry);
                var isWanted = keepsWanted && _wanted.TryGetValue(partition, out var wanted) && use.LastEntry >= wanted;
                isNeeded |= !isApplied || use.LastDetached > Lsn.Zero || isWanted;
            }
        }

        return isNeeded;
    }
}
