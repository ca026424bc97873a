using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// Memory that is allocated bit by bit, and freed all at once. One writer. An arena takes nothing before the first allocation. Its chunks grow from 4 KiB to
/// 256 KiB, so that a partition with little data costs little.
/// </summary>
internal sealed unsafe class Arena(ChunkPool pool)
{
    private Chunk* _chunks;
    private byte* _next;
    private int _left;
    private int _nextChunkBytes = ChunkPool.SmallestChunk;
    private List<GCHandle>? _arrays;

    /// <summary>The header of a chunk.</summary>
    private struct Chunk
    {
        public Chunk* Next;
        public long Bytes;
    }

    /// <summary>Bytes taken from the pool, and those of arrays that were lent.</summary>
    public long Bytes { get; private set; }

    /// <summary>Allocates uninitialized memory, aligned to 8 bytes.</summary>
    public byte* Allocate(int bytes)
    {
        var size = (bytes + 7) & ~7;
        if (size > _left)
        {
            // A large allocation gets separate memory of its size, so that the rest of the current chunk is not wasted.
            if (size > ChunkPool.LargestChunk / 4) return Take(size + sizeof(Chunk));
            while (_nextChunkBytes < size + sizeof(Chunk)) _nextChunkBytes *= 2;
            _next = Take(_nextChunkBytes);
            _left = _nextChunkBytes - sizeof(Chunk);
            _nextChunkBytes = Math.Min(_nextChunkBytes * 2, ChunkPool.LargestChunk);
        }

        var allocation = _next;
        _next += size;
        _left -= size;
        return allocation;
    }

    /// <summary>Pins an array that no longer changes. Pointers into it are then as stable as those into the arena.</summary>
    public void Lend(byte[] array)
    {
        (_arrays ??= []).Add(GCHandle.Alloc(array, GCHandleType.Pinned));
        Bytes += array.Length;
    }

    /// <summary>Returns the stable address of bytes that lie in the array that was lent last, or null.</summary>
    public byte* Find(ReadOnlySpan<byte> bytes) =>
        _arrays is { } arrays && bytes.Overlaps((byte[])arrays[^1].Target!) ? (byte*)Unsafe.AsPointer(ref MemoryMarshal.GetReference(bytes)) : null;

    /// <summary>Gives all memory back. No pointer into it may be in use.</summary>
    public void Free()
    {
        if (_arrays is { } arrays)
        {
            var bytes = arrays.Sum(array => ((byte[])array.Target!).LongLength);
            arrays.ForEach(array => array.Free());
            _arrays = null;
            DeadArrays.Add(bytes);
        }

        while (_chunks != null)
        {
            var chunk = _chunks;
            _chunks = chunk->Next;
            pool.Return((byte*)chunk, (int)chunk->Bytes);
        }

        _left = 0;
        Bytes = 0;
    }

    /// <summary>A new chunk; returns what follows its header.</summary>
    private byte* Take(int bytes)
    {
        var chunk = (Chunk*)pool.Rent(bytes);
        *chunk = new Chunk { Next = _chunks, Bytes = bytes };
        _chunks = chunk;
        Bytes += bytes;
        return (byte*)(chunk + 1);
    }
}
