using KvStore.Core.Storage;

namespace KvStore.Core.Node.Requests.Data;

/// <summary>Merges scans of different partitions, whose keys are disjoint, in key order: a binary heap of their current keys.</summary>
internal sealed class ScanMerge : IDisposable
{
    /// <summary>So many steps cost about as much as a seek.</summary>
    private const int StepsBeforeSeek = 8;

    private readonly List<PartitionScan> _all = [];
    private readonly List<PartitionScan> _heap = [];
    private bool _started;

    public ReadOnlySpan<byte> Key => _heap[0].Key;

    public int ValueBytes => _heap[0].ValueBytes;

    public ReadOnlySpan<byte> Value => _heap[0].Value;

    public RecordInfo Info => _heap[0].Info;

    public ulong LogTime => _heap[0].LogTime;

    /// <summary>Takes over a scan that has not been moved.</summary>
    public void Add(PartitionScan scan)
    {
        _all.Add(scan);
        if (!scan.MoveNext())
        {
            // The next partition gets the same context, which is then in the processor's cache.
            scan.Dispose();
            return;
        }

        _heap.Add(scan);
        for (var child = _heap.Count - 1; child > 0 && IsLess(child, (child - 1) / 2); child = (child - 1) / 2) Swap(child, (child - 1) / 2);
    }

    public bool MoveNext()
    {
        if (_heap.Count == 0) return false;
        if (!_started)
        {
            _started = true;
            return true;
        }

        Settle(_heap[0].MoveNext());
        return _heap.Count > 0;
    }

    /// <summary>Lets the next move go to the first key without a prefix, which the present key has.</summary>
    /// <param name="end">That of the scans.</param>
    /// <returns>Its cost in steps, and whether it had to seek.</returns>
    public (int Steps, bool HasSought) Skip(byte[] prefix, ReadOnlySpan<byte> end)
    {
        var (next, steps, hasSought) = (ScanRange.SuccessorOf(prefix), 0, false);
        var isLast = next is [] || (!end.IsEmpty && end.SequenceCompareTo(next) <= 0);
        if (isLast) _heap.Clear();
        while (_heap is [var first, ..] && first.Key.StartsWith(prefix))
        {
            var hasRecord = true;
            for (var left = StepsBeforeSeek; hasRecord && first.Key.StartsWith(prefix); left--, steps++)
            {
                if (left == 0)
                {
                    first.Restart(next, end);
                    (steps, hasSought) = (steps + StepsBeforeSeek, true);
                }

                hasRecord = first.MoveNext();
            }

            Settle(hasRecord);
        }

        _started = false;
        return (steps, hasSought);
    }

    public void Dispose()
    {
        foreach (var scan in _all) scan.Dispose();
    }

    /// <summary>The first scan has moved.</summary>
    private void Settle(bool hasRecord)
    {
        if (!hasRecord)
        {
            _heap[0] = _heap[^1];
            _heap.RemoveAt(_heap.Count - 1);
        }

        SiftDown();
    }

    private void SiftDown()
    {
        var parent = 0;
        while (true)
        {
            var least = parent;
            for (var child = (2 * parent) + 1; child <= (2 * parent) + 2 && child < _heap.Count; child++)
                if (IsLess(child, least)) least = child;
            if (least == parent) return;
            Swap(parent, least);
            parent = least;
        }
    }

    private bool IsLess(int a, int b) => _heap[a].Key.SequenceCompareTo(_heap[b].Key) < 0;

    private void Swap(int a, int b) => (_heap[a], _heap[b]) = (_heap[b], _heap[a]);
}
