using KvStore.Core.Primitives;
using KvStore.Core.Storage.MemTable;

namespace KvStore.Core.Storage;

/// <summary>
/// The records of one large entry, in a memtable of their own. Any thread can fill it without a lock, because no reader sees it yet. The shard then only
/// makes it the active memtable (<see cref="PartitionStore.Adopt"/>), so the event loop does not stall for the inserts.
/// </summary>
internal sealed class StagedEntry(PartitionMemTable table) : IRecordWriter
{
    public PartitionMemTable Table => table;

    /// <summary>The user keys that get a live record. They invalidate dead ranges when the entry is adopted.</summary>
    public List<byte[]> LiveKeys { get; } = [];

    /// <summary>See <see cref="PartitionStore.NewestPerishable"/>.</summary>
    public bool HasPerishable { get; private set; }

    public void Put(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        table.Put(index, key, value, info);
        if (!info.IsTombstone) LiveKeys.Add(key.ToArray());
        HasPerishable |= info.IsPerishable;
    }

    public void PutSystem(LogIndex index, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RecordInfo info)
    {
        table.Put(index, key, value, info, StorageKey.SystemSpace);
        HasPerishable |= info.IsTombstone;
    }
}
