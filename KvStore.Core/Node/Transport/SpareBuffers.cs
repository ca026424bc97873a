namespace KvStore.Core.Node.Transport;

/// <summary>Buffers for bodies that live no longer than a call. Each thread has its own, so that threads do not wait for each other.</summary>
internal static class SpareBuffers
{
    /// <summary>A call seldom builds more bodies at once.</summary>
    private const int MaxSpare = 4;

    [ThreadStatic]
    private static Stack<ByteBuffer>? t_spare;

    /// <summary>Returns an empty buffer. The caller must <see cref="Return"/> it.</summary>
    public static ByteBuffer Rent() => t_spare is { } spare && spare.TryPop(out var buffer) ? buffer : new ByteBuffer();

    /// <summary>Rents an empty buffer until the end of the caller's `using` scope.</summary>
    public static Rental Rent(out ByteBuffer buffer) => new(buffer = Rent());

    public static void Return(ByteBuffer buffer)
    {
        buffer.Clear();
        var spare = t_spare ??= new Stack<ByteBuffer>(MaxSpare);
        if (spare.Count < MaxSpare) spare.Push(buffer);
    }

    public readonly ref struct Rental(ByteBuffer buffer)
    {
        public void Dispose() => Return(buffer);
    }
}
