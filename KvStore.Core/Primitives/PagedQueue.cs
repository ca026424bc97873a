namespace KvStore.Core.Primitives;

/// <summary>
/// A sequence that grows and shrinks at both ends. The items are stored in small pages. So the memory follows the number of items, and no item ever
/// moves, although there may be millions.
/// </summary>
internal sealed class PagedQueue<T>
    where T : struct
{
    private const int PageItems = 128;

    /// <summary>Free pages are kept up to this number, so that a queue whose length goes up and down allocates nothing.</summary>
    private const int MaxSpare = 8;

    private readonly List<T[]> _pages = [];
    private readonly Stack<T[]> _spare = new();

    /// <summary>Where the first item stands in the first page.</summary>
    private int _start;

    /// <summary>The last page. Most accesses go there, and the list of pages would cost each of them two more cache misses.</summary>
    private T[] _lastPage = [];
    private int _lastPageNumber = -1;

    public int Count { get; private set; }

    /// <summary>For how many items there is memory.</summary>
    public int Capacity => (_pages.Count + _spare.Count) * PageItems;

    /// <param name="position">0 is the first item.</param>
    public ref T this[int position]
    {
        get
        {
            Invariant.Check((uint)position < (uint)Count);
            var (page, place) = Math.DivRem((uint)(_start + position), PageItems);
            return ref (page == _lastPageNumber ? _lastPage : _pages[(int)page])[place];
        }
    }

    public void Add(in T item)
    {
        if (_start + Count == (_lastPageNumber + 1) * PageItems) Insert(_pages.Count);
        Count++;
        this[Count - 1] = item;
    }

    public void AddFirst(in T item)
    {
        if (_start == 0)
        {
            Insert(0);
            _start = PageItems;
        }

        _start--;
        Count++;
        this[0] = item;
    }

    public void RemoveFirst(int count)
    {
        Invariant.Check((uint)count <= (uint)Count);
        Count -= count;
        var (gone, start) = Math.DivRem(_start + count, PageItems);
        _start = start;
        Free(0, gone);
    }

    public void RemoveLast(int count)
    {
        Invariant.Check((uint)count <= (uint)Count);
        Count -= count;
        var used = (_start + Count + PageItems - 1) / PageItems;
        Free(used, _pages.Count - used);
    }

    public void Clear() => RemoveLast(Count);

    private void Insert(int number)
    {
        _pages.Insert(number, _spare.TryPop(out var page) ? page : new T[PageItems]);
        NoteLastPage();
    }

    private void NoteLastPage() => (_lastPage, _lastPageNumber) = (_pages.Count > 0 ? _pages[^1] : [], _pages.Count - 1);

    private void Free(int first, int count)
    {
        if (count == 0) return;
        for (var i = first; i < first + count && _spare.Count < MaxSpare; i++) _spare.Push(_pages[i]);
        _pages.RemoveRange(first, count);
        NoteLastPage();
    }
}
