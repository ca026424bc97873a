using System.Numerics;
using System.Runtime.InteropServices;
using KvStore.Core.Io;

namespace KvStore.Core.Storage.MemTable;

/// <summary>
/// Unmanaged memory for arenas. All partitions of a node share it. Freed chunks of 4 KiB to 256 KiB (powers of two) are kept for the next memtable.
/// Chunks of other sizes come from the operating system, and return to it. Any thread.
/// </summary>
/// <param name="keepBytes">The most bytes of free chunks that are kept.</param>
/// <param name="poison">Overwrites freed chunks, so that a reader that uses them too late gets nonsense at once.</param>
internal sealed unsafe class ChunkPool(long keepBytes, bool poison) : IDisposable
{
    public const int SmallestChunk = 4 << 10;
    public const int LargestChunk = 256 << 10;

    private const int Classes = 7;
    private const long MinReleasedBytes = 1 << 20;
    private const byte Poison = 0xDB;

    private readonly Lock _lock = new();
    private readonly Stack<nint>[] _free = CreateStacks();
    private long _usedBytes;
    private long _freeBytes;
    private bool _disposed;

    /// <summary>Bytes handed out and not yet returned.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>Bytes kept for later.</summary>
    public long FreeBytes => Volatile.Read(ref _freeBytes);

    /// <summary>Memory of undefined content.</summary>
    public byte* Rent(int bytes)
    {
        Interlocked.Add(ref _usedBytes, bytes);
        if (IsKept(bytes))
        {
            lock (_lock)
            {
                if (_free[ClassOf(bytes)].TryPop(out var chunk))
                {
                    _freeBytes -= bytes;
                    return (byte*)chunk;
                }
            }
        }

        return (byte*)NativeMemory.Alloc((nuint)bytes);
    }

    public void Return(byte* chunk, int bytes)
    {
        Interlocked.Add(ref _usedBytes, -bytes);
        if (poison) new Span<byte>(chunk, bytes).Fill(Poison);
        if (IsKept(bytes))
        {
            lock (_lock)
            {
                if (!_disposed && _freeBytes + bytes <= keepBytes)
                {
                    _free[ClassOf(bytes)].Push((nint)chunk);
                    _freeBytes += bytes;
                    return;
                }
            }
        }

        NativeMemory.Free(chunk);
    }

    /// <summary>Frees the kept chunks if the load is light. A busy node soon needs them again.</summary>
    /// <param name="flushedBytes">The size of the memtables that a flush has just released.</param>
    public void OnFlushed(long flushedBytes)
    {
        if (flushedBytes + UsedBytes >= keepBytes / 2) return;
        var freedBytes = FreeBytes;
        Trim();

        // Long-lived blocks lie between the chunks, so malloc would not release their pages by itself.
        if (freedBytes >= MinReleasedBytes) _ = Native.TrimMalloc(0);
    }

    /// <summary>Gives the free chunks back. Chunks in use are freed when they are returned.</summary>
    public void Dispose()
    {
        lock (_lock) _disposed = true;
        Trim();
    }

    /// <summary>Frees outside the lock, so that no writer waits for a system call.</summary>
    private void Trim()
    {
        var chunks = new List<nint>();
        lock (_lock)
        {
            foreach (var stack in _free)
            {
                chunks.AddRange(stack);
                stack.Clear();
            }

            _freeBytes = 0;
        }

        foreach (var chunk in chunks) NativeMemory.Free((void*)chunk);
    }

    private static bool IsKept(int bytes) => bytes is >= SmallestChunk and <= LargestChunk && BitOperations.IsPow2(bytes);

    private static int ClassOf(int bytes) => BitOperations.Log2((uint)bytes) - BitOperations.Log2(SmallestChunk);

    private static Stack<nint>[] CreateStacks()
    {
        var stacks = new Stack<nint>[Classes];
        for (var i = 0; i < Classes; i++) stacks[i] = new Stack<nint>();
        return stacks;
    }
}
