using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;

namespace KvStore.Core.Storage.Table;

/// <summary>Goes through one table, block by block. The owner keeps the table open.</summary>
internal sealed class TableCursor(TableReader table, BlockAccess access) : RecordCursor
{
    private const long DroppedBytes = 1 << 20;

    private readonly BlockCursor _top = new();
    private readonly BlockCursor _index = new();
    private readonly BlockCursor _data = new();
    private BlockAddress _at;

    /// <summary>What was dropped from the memory of the operating system, and is being read again.</summary>
    private (long From, long To) _dropped;
    private StoredRecord _record;
    private BlockRef _value;

    public override bool IsValid => _data.IsValid;

    public override ReadOnlySpan<byte> Key => _data.Key;

    public override LogIndex Index => _record.Index;

    public override RecordInfo Info => _record.Info;

    public override int ValueBytes => _record.ValueBytes;

    public override ReadOnlySpan<byte> Value => _record.ValueBlock is { } apart ? ReadValue(apart) : _data.Payload[_record.ValueAt..];

    public override void Seek(ReadOnlySpan<byte> key)
    {
        try
        {
            ReleaseValue();
            _data.Close();
            _top.Open(table.TopIndex);
            _top.Seek(key);
            if (!_top.IsValid) return;
            OpenIndexBlock();
            _index.Seek(key);
            if (!_index.IsValid) return;
            OpenDataBlock();
            _data.Seek(key);
            Settle();
        }
        catch (FormatException e)
        {
            throw Corrupt(e);
        }
    }

    public override void Next()
    {
        try
        {
            ReleaseValue();
            _data.Next();
            Settle();
        }
        catch (FormatException e)
        {
            throw Corrupt(e);
        }
    }

    public override void Dispose()
    {
        ReleaseValue();
        _top.Dispose();
        _index.Dispose();
        _data.Dispose();
    }

    /// <summary>Moves to the next block if the current one has no more entries. Then it reads the record's header.</summary>
    private void Settle()
    {
        while (!_data.IsValid)
        {
            _index.Next();
            if (!_index.IsValid)
            {
                _top.Next();
                if (!_top.IsValid) return;
                OpenIndexBlock();
                _index.SeekFirst();
            }

            OpenDataBlock();
            _data.SeekFirst();
        }

        _record = StoredRecord.Read(_data.Payload);
        if (_data.Key.Length <= StorageKey.PrefixBytes) throw new FormatException("a key is too short");
    }

    private ReadOnlySpan<byte> ReadValue(BlockAddress address)
    {
        if (_value.IsNone) _value = ReadBlock(address, BlockKind.Value);
        return _value.Content.Length == _record.ValueBytes
            ? _value.Content
            : throw new CorruptionException(table.Path, address.Offset, "a value of another size");
    }

    private void ReleaseValue()
    {
        _value.Release();
        _value = default;
    }

    private void OpenIndexBlock() => _index.Open(Read(TableReader.AddressIn(_top.Payload), BlockKind.Index));

    private void OpenDataBlock() => _data.Open(Read(TableReader.AddressIn(_index.Payload), BlockKind.Data));

    private BlockRef Read(BlockAddress address, BlockKind kind)
    {
        _at = address;
        return ReadBlock(address, kind);
    }

    private BlockRef ReadBlock(BlockAddress address, BlockKind kind)
    {
        if (access == BlockAccess.Cached) return table.ReadBlock(address, kind);
        if (access == BlockAccess.Disk) DropCached(address.Offset, address.Offset + address.Length + TableFormat.TrailerBytes);
        return table.ReadUncached(address, kind);
    }

    /// <summary>Drops much at once. Otherwise what the operating system reads ahead would be read twice.</summary>
    private void DropCached(long from, long to)
    {
        if (from >= _dropped.From && to <= _dropped.To) return;
        _dropped = table.DropCached(from, Math.Max(to - from, DroppedBytes));
    }

    private CorruptionException Corrupt(FormatException e)
    {
        Dispose();
        return new CorruptionException(table.Path, _at.Offset, e.Message);
    }
}
