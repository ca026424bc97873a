using KvStore.Core.Io;
using KvStore.Core.Storage.Iteration;

namespace KvStore.Core.Storage;

/// <summary>Goes through a <see cref="ReadView"/> in key order, and ends with it. The spans are valid until the next move.</summary>
internal ref struct RecordIterator
{
    private readonly ReadContext _context;
    private readonly RecordCursor _cursor;
    private bool _started;

    internal RecordIterator(ReadContext context, RecordCursor cursor)
    {
        _context = context;
        _cursor = cursor;
    }

    public readonly ReadOnlySpan<byte> Key => StorageKey.UserKeyOf(_cursor.Key);

    public readonly RecordInfo Info => _cursor.Info;

    internal readonly int ValueBytes => _cursor.ValueBytes;

    /// <summary>A large value is read from the disk only now.</summary>
    /// <exception cref="CorruptionException">It is corrupt.</exception>
    public readonly ReadOnlySpan<byte> Value => _context.ValueOf(_cursor);

    /// <summary>Moves to the next record; false at the end.</summary>
    /// <exception cref="CorruptionException">A table in the way is corrupt.</exception>
    public bool MoveNext() => _context.MoveNext(_cursor, ref _started);
}
