using System.Runtime.InteropServices;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// The header of a block in memory. The content follows. Both are in unmanaged memory. Changes need the shard's lock, except for the references.
/// </summary>
[StructLayout(LayoutKind.Sequential)]
internal unsafe struct CachedBlock
{
    /// <summary>How many readers hold the block. It is not freed before they are gone.</summary>
    public int References;

    /// <summary>The length of the content. The memory may be a little longer.</summary>
    public int Length;
    public int AllocatedBytes;
    public ulong FileNumber;
    public long Offset;
    public ulong Hash;
    public CachedBlock* NextInBucket;
    public CachedBlock* NextInQueue;

    /// <summary>Hits since the block was last considered for eviction, at most 3.</summary>
    public byte Hits;
    public bool IsInMain;

    /// <summary>No reader has found the block since the last <see cref="CacheShard.EvictIdle"/>.</summary>
    public bool IsIdle;

    /// <summary>The block is not in the cache any more, so its last reader frees it.</summary>
    public bool IsPrivate;

    public static CachedBlock* Allocate(int length)
    {
        var block = (CachedBlock*)NativeMemory.Alloc((nuint)(sizeof(CachedBlock) + length));
        *block = new CachedBlock { References = 1, Length = length, AllocatedBytes = sizeof(CachedBlock) + length };
        return block;
    }

    public static Span<byte> Content(CachedBlock* block) => new((byte*)block + sizeof(CachedBlock), block->Length);

    /// <summary>Memory taken, header included.</summary>
    public static int Bytes(CachedBlock* block) => block->AllocatedBytes;
}
