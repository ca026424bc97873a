using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage;

/// <summary>
/// The records of a partition, as of one moment, in key order. Tombstones are included. It starts at the first record. Any thread may use it, one at a time.
/// The spans are valid until the next move.
/// </summary>
internal sealed class PinnedRecords : IDisposable
{
    private readonly View _view;
    private readonly RecordCursor _cursor;
    private Queue<TableFile>? _unchecked;
    private bool _disposed;

    /// <summary>Takes over the reference to the View.</summary>
    internal PinnedRecords(View view, RecordCursor cursor, AppliedState state)
    {
        _view = view;
        _cursor = cursor;
        State = state;
    }

    /// <summary>The last entry that the records reflect.</summary>
    public AppliedState State { get; }

    internal Generation Generation => _view.Generation;

    internal LogIndex GcHorizon => _view.GcHorizon;

    /// <summary>See <see cref="RecordInfo.IsGone"/> and <see cref="StorageKey.HasEnded"/>.</summary>
    internal bool IsGone => _cursor.Info.IsGone(_cursor.Index, GcHorizon, State.TimeMs) || StorageKey.HasEnded(_cursor.Key, _cursor.Info, State.TimeMs);

    internal RecordCursor Cursor
    {
        get
        {
            Invariant.Check(!_disposed);
            return _cursor;
        }
    }

    public bool IsAtEnd => !_cursor.IsValid;

    public ReadOnlySpan<byte> Key => StorageKey.UserKeyOf(_cursor.Key);

    public RecordInfo Info => _cursor.Info;

    /// <summary>Size of the value, known without reading it.</summary>
    public int ValueBytes => _cursor.ValueBytes;

    /// <summary>A large value is read from the disk only now.</summary>
    public ReadOnlySpan<byte> Value => _cursor.Value;

    public void Next() => _cursor.Next();

    /// <summary>
    /// Reads from the disk what the next of the partition's tables has beside records. A file that was deleted is missed,
    /// too, although it may still be open.
    /// </summary>
    /// <returns>How many bytes were read. 0 if all were checked.</returns>
    /// <exception cref="Io.CorruptionException">The table is corrupt.</exception>
    public long CheckTable()
    {
        _unchecked ??= new Queue<TableFile>(_view.Tables.Tables);
        if (!_unchecked.TryDequeue(out var table)) return 0;
        return table.CheckFrame();
    }

    public void Dispose()
    {
        if (_disposed) return;
        _disposed = true;
        _cursor.Dispose();
        _view.Release();
    }
}
