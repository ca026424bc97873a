namespace KvStore.Protocol.Messages;

/// <summary>Keeps the largest of the rows that it is given. Among equal sizes, it keeps the first names.</summary>
internal sealed class LargestRows(int capacity)
{
    private static readonly Comparer<SizeRow> s_ascending = Comparer<SizeRow>.Create(
        (a, b) => a.Bytes != b.Bytes ? a.Bytes.CompareTo(b.Bytes) : b.Name.AsSpan().SequenceCompareTo(a.Name));

    private readonly PriorityQueue<SizeRow, SizeRow> _rows = new(s_ascending);

    /// <summary>Whether a row of this size would be kept, if its name follows all that were added.</summary>
    public bool Takes(long bytes) => _rows.Count < capacity || bytes > _rows.Peek().Bytes;

    public void Add(in SizeRow row)
    {
        if (_rows.Count < capacity) _rows.Enqueue(row, row);
        else _rows.EnqueueDequeue(row, row);
    }

    /// <summary>Returns the rows, the largest first.</summary>
    public SizeRow[] ToArray() => [.. _rows.UnorderedItems.Select(item => item.Element).OrderDescending(s_ascending)];
}
