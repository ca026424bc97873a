using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>Reads a whole table, and compares its parts with each other and with the manifest.</summary>
internal sealed class TableCheck(IFileSystem fs, string directory, TableInfo table, BlockCache cache, Action<string, long, string> report)
{
    private readonly string _path = Path.Combine(directory, TableFormat.FileName(table.FileNumber));
    private long _records;
    private long _tombstones;
    private long _valueBytes;
    private byte[] _last = [];

    public void Run()
    {
        try
        {
            using var reader = TableReader.Open(fs, _path, table, cache);
            var facts = reader.ReadProperties();
            using (var cursor = new TableCursor(reader, BlockAccess.Direct))
                for (cursor.Seek([]); cursor.IsValid; cursor.Next()) Look(reader, cursor);
            if (_records != facts.Records || _records != table.Records || _tombstones != facts.Tombstones || _valueBytes != facts.ValueBytes)
            {
                report(_path, 0,
                    $"{_records} records, {_tombstones} tombstones, {_valueBytes} bytes of values; its properties say {facts.Records}, {facts.Tombstones}, "
                    + $"{facts.ValueBytes}, the manifest {table.Records} records");
            }

            if (!_last.AsSpan().SequenceEqual(table.Largest)) report(_path, 0, "its last key is not the one that the manifest says");
        }
        catch (CorruptionException e)
        {
            report(_path, e.Offset, e.Message);
        }
    }

    private void Look(TableReader reader, TableCursor cursor)
    {
        var key = cursor.Key;
        if (_records == 0 && !key.SequenceEqual(table.Smallest)) report(_path, 0, "its first key is not the one that the manifest says");
        if (_records > 0 && key.SequenceCompareTo(_last) <= 0) report(_path, 0, $"record {_records} is out of order");
        _records++;
        _valueBytes += cursor.Value.Length;
        if (cursor.Info.IsTombstone) _tombstones++;
        if (_last.Length != key.Length) _last = new byte[key.Length];
        key.CopyTo(_last);
        if (!IsFound(reader, key, cursor.Index)) report(_path, 0, $"record {_records} is not found by its key: filter or index is wrong");
    }

    private bool IsFound(TableReader reader, ReadOnlySpan<byte> key, LogIndex written)
    {
        try
        {
            var lookup = reader.Find(key, StableHash.Of(key), BlockAccess.Cached, maxValueBytes: 0, out var index, out _, out _, out _, out var held);
            held.Release();
            return lookup != Lookup.Absent && index == written;
        }
        catch (CorruptionException corruption) when (corruption.IsDispensable)
        {
            // From now on, the reader does without what is corrupt.
            report(_path, corruption.Offset, corruption.Message);
            return IsFound(reader, key, written);
        }
    }
}
