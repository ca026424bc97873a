using System.Runtime.InteropServices;

namespace KvStore.Core.Primitives;

/// <summary>
/// A growing array in unmanaged memory, for a large buffer of a rare job. A managed one would cause full garbage
/// collections, and the shared pool would keep one of each size for each thread. One owner.
/// </summary>
internal sealed unsafe class NativeArray<T> : IDisposable
    where T : unmanaged
{
    private T* _items;

    public int Length { get; private set; }

    /// <summary>Valid until the array grows or is disposed.</summary>
    public Span<T> Span => new(_items, Length);

    /// <summary>Keeps the items. New ones have undefined values.</summary>
    public void GrowTo(int length)
    {
        if (length <= Length) return;
        _items = (T*)NativeMemory.Realloc(_items, (nuint)length * (nuint)sizeof(T));
        Length = length;
    }

    public void Dispose()
    {
        NativeMemory.Free(_items);
        _items = null;
        Length = 0;
    }
}
