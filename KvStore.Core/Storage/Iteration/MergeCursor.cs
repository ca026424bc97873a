using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Iteration;

/// <summary>
/// Merges several cursors, which it owns. Of records with the same key, it shows the one with the greatest index. If the indexes are equal, the
/// earlier source wins.
/// </summary>
/// <param name="sources">Newest first.</param>
internal sealed class MergeCursor(IReadOnlyList<RecordCursor> sources) : RecordCursor
{
    // A binary heap of the sources that have a record. The root is the one that is shown.
    private readonly Source[] _heap = new Source[sources.Count];
    private int _count;

    private readonly record struct Source(RecordCursor Cursor, int Age);

    /// <summary>How many records it has skipped for newer ones of their keys.</summary>
    public long Shadowed { get; private set; }

    public override bool IsValid => _count > 0;

    public override ReadOnlySpan<byte> Key => _heap[0].Cursor.Key;

    public override LogIndex Index => _heap[0].Cursor.Index;

    public override RecordInfo Info => _heap[0].Cursor.Info;

    public override int ValueBytes => _heap[0].Cursor.ValueBytes;

    public override ReadOnlySpan<byte> Value => _heap[0].Cursor.Value;

    public override void Seek(ReadOnlySpan<byte> key)
    {
        _count = 0;
        for (var i = 0; i < sources.Count; i++)
        {
            sources[i].Seek(key);
            if (sources[i].IsValid) _heap[_count++] = new Source(sources[i], i);
        }

        for (var i = (_count / 2) - 1; i >= 0; i--) SiftDown(i);
    }

    /// <summary>Sources that are at an older record of the same key must first move past it. They are children of the root.</summary>
    public override void Next()
    {
        while (_count > 1 && _heap[1].Cursor.Key.SequenceEqual(_heap[0].Cursor.Key)) Advance(1);
        while (_count > 2 && _heap[2].Cursor.Key.SequenceEqual(_heap[0].Cursor.Key)) Advance(2);
        Advance(0);
    }

    public override void Dispose()
    {
        foreach (var source in sources) source.Dispose();
    }

    private void Advance(int position)
    {
        if (position > 0) Shadowed++;
        _heap[position].Cursor.Next();
        if (!_heap[position].Cursor.IsValid) _heap[position] = _heap[--_count];
        if (position < _count) SiftDown(position);
    }

    /// <summary>
    /// Restores the heap order. It reads each cursor's key once, because that takes several virtual calls.
    /// </summary>
    private void SiftDown(int parent)
    {
        var sinking = _heap[parent];
        var key = sinking.Cursor.Key;
        for (int child; (child = (2 * parent) + 1) < _count; parent = child)
        {
            var childKey = _heap[child].Cursor.Key;
            if (child + 1 < _count && _heap[child + 1].Cursor.Key is var right && IsBefore(_heap[child + 1], right, _heap[child], childKey))
            {
                childKey = right;
                child++;
            }

            if (!IsBefore(_heap[child], childKey, sinking, key)) break;
            _heap[parent] = _heap[child];
        }

        _heap[parent] = sinking;
    }

    private static bool IsBefore(in Source a, ReadOnlySpan<byte> aKey, in Source b, ReadOnlySpan<byte> bKey)
    {
        var order = aKey.SequenceCompareTo(bKey);
        if (order == 0) order = b.Cursor.Index.CompareTo(a.Cursor.Index);
        return order < 0 || (order == 0 && a.Age < b.Age);
    }
}
