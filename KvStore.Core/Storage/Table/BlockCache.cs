using System.Runtime.InteropServices;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// Keeps blocks of tables in unmanaged memory, within a budget of bytes that includes headers. Each shard has its own lock, and the block decides the
/// shard. A hit allocates nothing. <see cref="CacheShard"/> decides which block is evicted.
/// </summary>
internal sealed unsafe class BlockCache : IDisposable
{
    private const byte Poison = 0xDC;
    private const long SmallestShardBytes = 4 << 20;
    private const int MaxShards = 16;

    /// <summary>A purge visits every block. So it waits until the deleted tables have this part of the cached bytes.</summary>
    private const int PurgeDivisor = 32;

    private readonly CacheShard[] _shards;
    private readonly bool _poison;
    private readonly HashSet<ulong> _deletedTables = [];
    private long _deletedBytes;
    private long _keptBytes;

    public BlockCache(long capacityBytes, bool poison)
    {
        CapacityBytes = capacityBytes;
        _poison = poison;
        var shards = 1;
        while (shards < MaxShards && capacityBytes / (shards * 2) >= SmallestShardBytes) shards *= 2;
        _shards = new CacheShard[shards];
        for (var i = 0; i < shards; i++) _shards[i] = new CacheShard(this, capacityBytes / shards);
    }

    public long CapacityBytes { get; }

    public long UsedBytes => Volatile.Read(ref _keptBytes) + _shards.Sum(shard => shard.UsedBytes);

    public long Hits => _shards.Sum(shard => shard.Hits);

    public long Misses => _shards.Sum(shard => shard.Misses);

    /// <summary>Finds a block; the caller releases it.</summary>
    /// <param name="counts">Whether the hit shows that the block is worth keeping. False for scans.</param>
    public bool TryGet(ulong fileNumber, long offset, bool counts, out BlockRef block)
    {
        var hash = HashOf(fileNumber, offset);
        var found = ShardOf(hash).Find(fileNumber, offset, hash, counts);
        block = new BlockRef(found, this);
        return found != null;
    }

    /// <summary>
    /// Returns memory for a block that will be read. The caller fills it, and gives it to <see cref="Insert"/> or <see cref="Free"/>.
    /// </summary>
    public CachedBlock* Allocate(int length) => CachedBlock.Allocate(length);

    /// <summary>Takes over a filled block. Returns the block to use, which is another one if another reader was faster.</summary>
    public BlockRef Insert(CachedBlock* block, ulong fileNumber, long offset)
    {
        var hash = HashOf(fileNumber, offset);
        block->FileNumber = fileNumber;
        block->Offset = offset;
        block->Hash = hash;
        return new BlockRef(ShardOf(hash).Insert(block), this);
    }

    /// <summary>Takes over a filled block that stays outside the cache. It is freed with its last reference.</summary>
    public BlockRef KeepPrivate(CachedBlock* block)
    {
        block->IsPrivate = true;
        return new BlockRef(block, this);
    }

    /// <summary>
    /// Takes over a filled block that must stay until <see cref="EndKeeping"/>. It is stored outside the shards, whose budget shrinks by its size. At
    /// most half of the budget is used like this. If false, the caller still owns the block.
    /// </summary>
    public bool TryKeep(CachedBlock* block, out BlockRef kept)
    {
        var bytes = CachedBlock.Bytes(block);
        if (Interlocked.Add(ref _keptBytes, bytes) > MaxKeptBytes)
        {
            Interlocked.Add(ref _keptBytes, -bytes);
            kept = default;
            return false;
        }

        kept = KeepPrivate(block);
        return true;
    }

    /// <summary>Whether <see cref="TryKeep"/> would now take a block that was allocated with this length.</summary>
    public bool CanKeep(int length) => Volatile.Read(ref _keptBytes) + sizeof(CachedBlock) + length <= MaxKeptBytes;

    public void EndKeeping(in BlockRef kept)
    {
        Interlocked.Add(ref _keptBytes, -kept.Bytes);
        kept.Release();
    }

    public void Free(CachedBlock* block)
    {
        if (_poison) CachedBlock.Content(block).Fill(Poison);
        NativeMemory.Free(block);
    }

    /// <summary>Purges the blocks of deleted tables. They would otherwise fill the whole budget, even in a tiny store.</summary>
    public void OnDeleted(TableInfo table)
    {
        lock (_deletedTables)
        {
            _deletedTables.Add(table.FileNumber);
            _deletedBytes += table.Bytes;
            if (_deletedBytes < UsedBytes / PurgeDivisor) return;
            foreach (var shard in _shards) shard.Purge(_deletedTables);
            _deletedTables.Clear();
            _deletedBytes = 0;
        }
    }

    /// <inheritdoc cref="CacheShard.EvictIdle"/>
    public void EvictIdle()
    {
        foreach (var shard in _shards) shard.EvictIdle();
    }

    /// <summary>Frees all blocks that no reader holds.</summary>
    public void Dispose()
    {
        foreach (var shard in _shards) shard.Clear();
    }

    /// <summary>The part of the budget that one shard may use now.</summary>
    internal long ShardBytes => (CapacityBytes - Volatile.Read(ref _keptBytes)) / _shards.Length;

    private long MaxKeptBytes => CapacityBytes / 2;

    private CacheShard ShardOf(ulong hash) => _shards[hash >> 60 & (ulong)(_shards.Length - 1)];

    private static ulong HashOf(ulong fileNumber, long offset)
    {
        // The finalizer of MurmurHash3.
        var h = (fileNumber * 0x9E3779B97F4A7C15) ^ (ulong)offset;
        h = (h ^ (h >> 33)) * 0xFF51AFD7ED558CCD;
        h = (h ^ (h >> 33)) * 0xC4CEB9FE1A85EC53;
        return h ^ (h >> 33);
    }
}
