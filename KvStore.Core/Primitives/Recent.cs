namespace KvStore.Core.Primitives;

/// <summary>A ring buffer of the latest events, for request traces. Any thread.</summary>
internal sealed class Recent<T>
    where T : struct
{
    /// <summary>A fast disk needs a fraction of a second for so many log batches.</summary>
    private const int Kept = 4096;

    private readonly T[] _items = new T[Kept];
    private readonly Lock _gate = new();
    private int _next;

    public void Add(in T item)
    {
        lock (_gate)
        {
            _items[_next] = item;
            _next = (_next + 1) % Kept;
        }
    }

    /// <summary>Returns the latest matching event. Null if there is none, or it has been overwritten.</summary>
    public T? Find(Predicate<T> matches)
    {
        lock (_gate)
        {
            for (var i = 1; i <= Kept; i++)
                if (_items[(_next + Kept - i) % Kept] is var item && matches(item)) return item;
            return null;
        }
    }
}
