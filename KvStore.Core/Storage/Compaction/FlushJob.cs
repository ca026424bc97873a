using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.MemTable;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Writes frozen memtables of any number of partitions to tables of level 0, with the newest record of each key. Most idempotency ids have expired by then,
/// and never reach a table (<see cref="StorageKey.SystemSpace"/>). Then one edit names these tables, and how far each partition is applied. Runs in steps.
/// After <see cref="OutOfSpaceException"/> it can start again.
/// </summary>
internal sealed class FlushJob(IReadOnlyList<FrozenPart> parts, Func<TableSequence> newTables) : IDisposable
{
    private TableSequence? _tables;
    private RecordCursor? _cursor;
    private KeyOrder _order = new();
    private int _part;
    private byte _space;

    /// <summary>In the order of partitions.</summary>
    public IReadOnlyList<FrozenPart> Parts => parts;

    /// <summary>Bytes written so far.</summary>
    public long Bytes => _tables?.Bytes ?? 0;

    /// <summary>Writes about <paramref name="bytes"/> bytes. True if there is nothing left to write.</summary>
    public bool Step(long bytes)
    {
        _tables ??= newTables();
        for (var until = _tables.Bytes + bytes; _tables.Bytes < until;)
        {
            if (_cursor is null && !OpenNext()) return true;
            if (_cursor!.IsValid)
            {
                Invariant.Check(_order.TryAdvance(_cursor.Key), "the keys of a flush strictly ascend");
                if (!StorageKey.HasEnded(_cursor.Key, _cursor.Info, parts[_part].State.TimeMs))
                    _tables.Add(_cursor.Key, _cursor.Index, _cursor.Info, _cursor.Value);
                _cursor.Next();
                continue;
            }

            _cursor.Dispose();
            _cursor = null;
            _space++;
        }

        return false;
    }

    /// <summary>Makes the tables durable. The edit names them, and the new state of each partition whose data was not replaced meanwhile.</summary>
    public IReadOnlyList<TableInfo> Complete() => _tables!.Complete();

    /// <summary>Deletes what was written, so that the job can start again.</summary>
    public void Restart()
    {
        _cursor?.Dispose();
        _cursor = null;
        _tables?.Abandon();
        _tables = null;
        _order = new KeyOrder();
        (_part, _space) = (0, 0);
    }

    /// <summary>Releases the memtables.</summary>
    public void Dispose()
    {
        _cursor?.Dispose();
        _tables?.Dispose();
        foreach (var table in parts.SelectMany(part => part.Tables)) table.Release();
    }

    /// <summary>The next space of a memtable; the first one of the next memtable after the last.</summary>
    private bool OpenNext()
    {
        if (_space == StorageKey.SpaceCount) (_part, _space) = (_part + 1, 0);
        while (_part < parts.Count && parts[_part].Tables is []) _part++;
        if (_part == parts.Count) return false;
        var part = parts[_part];
        var prefix = new byte[StorageKey.PrefixBytes];
        StorageKey.WritePrefix(prefix, part.Store.Id, part.Generation, _space);
        var sources = Array.ConvertAll(part.Tables, RecordCursor (table) => new MemTableCursor(table, prefix, LogIndex.Zero, part.State.Index));
        _cursor = sources is [var only] ? only : new MergeCursor(sources);
        _cursor.Seek(prefix);
        return true;
    }
}
