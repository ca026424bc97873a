using System.Buffers;

namespace KvStore.Protocol.Wire;

/// <summary>
/// Lends arrays for frames. The shared pool's arrays are up to twice as large as requested, and are never freed, so large ones do not come from it. Those are
/// reused until the garbage collector takes them. Otherwise many large frames in a row would fill the memory before it runs. A caller that keeps a large array
/// for good need not return it.
/// </summary>
internal static class FrameMemory
{
    /// <summary>Larger arrays do not come from the shared pool.</summary>
    public const int MostPooledBytes = 1 << 20;

    /// <summary>
    /// The unit in which much data waits for a connection. Slow clients take a thousand of these and return them at once, and the pool would keep only a
    /// few. So all of them are used again until the garbage collector takes them.
    /// </summary>
    internal const int ChunkBytes = 256 << 10;

    private const int MaxReturned = 8;

    private static readonly Lock s_gate = new();
    private static readonly List<WeakReference<byte[]>> s_returned = [];
    private static readonly Stack<WeakReference<byte[]>> s_chunks = [];

    /// <summary>An array of at least so many bytes, of undefined content.</summary>
    public static byte[] Rent(int bytes) =>
        bytes is > ChunkBytes / 2 and <= ChunkBytes ? RentChunk()
        : bytes <= MostPooledBytes ? ArrayPool<byte>.Shared.Rent(bytes)
        : TakeReturned(bytes) ?? GC.AllocateUninitializedArray<byte>(bytes);

    /// <summary>Gives an array of <see cref="Rent"/> back.</summary>
    public static void Return(byte[] array)
    {
        if (array.Length == ChunkBytes)
        {
            lock (s_gate) s_chunks.Push(new WeakReference<byte[]>(array));
            return;
        }

        if (array.Length <= MostPooledBytes)
        {
            ArrayPool<byte>.Shared.Return(array);
            return;
        }

        lock (s_gate)
        {
            if (s_returned.Count == MaxReturned) s_returned.RemoveAt(0);
            s_returned.Add(new WeakReference<byte[]>(array));
        }
    }

    private static byte[] RentChunk()
    {
        lock (s_gate)
        {
            while (s_chunks.TryPop(out var returned))
                if (returned.TryGetTarget(out var chunk)) return chunk;
        }

        return GC.AllocateUninitializedArray<byte>(ChunkBytes);
    }

    private static byte[]? TakeReturned(int bytes)
    {
        lock (s_gate)
        {
            for (var i = s_returned.Count - 1; i >= 0; i--)
            {
                var isThere = s_returned[i].TryGetTarget(out var array);
                if (isThere && (array!.Length < bytes || array.Length / 2 > bytes)) continue;
                s_returned.RemoveAt(i);
                if (isThere) return array;
            }

            return null;
        }
    }
}
