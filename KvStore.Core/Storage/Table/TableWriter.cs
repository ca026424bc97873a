using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// Writes one table file from records in key order: data blocks, filter, index blocks, top index, properties, footer (docs/reference/storage-format.md,
/// 'SSTable'). The file has a temporary name until it is complete and synced. One owner.
/// </summary>
internal sealed class TableWriter : IDisposable
{
    private const int WriteBufferBytes = 256 << 10;
    private const int MinHashes = 1024;

    /// <summary>How many blocks at most are stored without trying to compress them, after others did not compress.</summary>
    private const int MaxBlocksUntried = 16;

    private readonly IFileSystem _fs;
    private readonly string _temporaryPath;
    private readonly string _path;
    private readonly IFile _file;
    private readonly WriteBackPace? _pace;
    private readonly BlockBuilder _data = new(TableFormat.DataRestartInterval);
    private readonly BlockBuilder _index = new(TableFormat.IndexRestartInterval);
    private readonly BlockBuilder _topIndex = new(TableFormat.IndexRestartInterval);
    private readonly List<(byte[] Content, byte[] LastKey)> _indexBlocks = [];
    private readonly List<TableSection> _sections = [];
    private readonly KeyPrefixes _prefixes = new();
    private readonly KeyRuns _runs = new();
    private readonly byte[] _scratch = new byte[StoredRecord.MaxHeadBytes];
    private readonly NativeArray<byte> _buffer = new();
    private readonly NativeArray<ulong> _hashes = new();
    private int _hashCount;
    private int _buffered;
    private long _written;
    private BlockAddress _pending;
    private byte[] _pendingLastKey = [];
    private byte[] _smallest = [];
    private long _tombstones;
    private long _keyBytes;
    private long _valueBytes;
    private long _dataBlocks;
    private int _untriedBlocks;
    private int _nextUntriedBlocks;
    private bool _isComplete;
    private bool _isDisposed;

    /// <param name="pace">Without one, the disk gets the whole table at its sync.</param>
    public TableWriter(IFileSystem fs, string directory, ulong fileNumber, WriteBackPace? pace = null)
    {
        _pace = pace;
        _fs = fs;
        FileNumber = fileNumber;
        _path = Path.Combine(directory, TableFormat.FileName(fileNumber));
        _temporaryPath = _path + ".tmp";
        if (fs.FileExists(_temporaryPath)) fs.Delete(_temporaryPath);
        try
        {
            _file = fs.Open(_temporaryPath, FileOpenMode.CreateNew);
        }
        catch (DiskException e) when (e.IsDiskFull)
        {
            throw new OutOfSpaceException(e);
        }
    }

    public ulong FileNumber { get; }

    /// <summary>The approximate size of the file if it ended now.</summary>
    public long Bytes => _written + _buffered + _data.Bytes;

    public long Records => _hashCount;

    /// <summary>Adds a record. Storage keys strictly ascend.</summary>
    public void Add(ReadOnlySpan<byte> key, LogIndex index, in RecordInfo info, ReadOnlySpan<byte> value)
    {
        if (_hashCount == 0) _smallest = key.ToArray();
        if (_pendingLastKey.Length > 0) AddToIndex(Separator(_pendingLastKey, key));
        var isLarge = value.Length >= TableFormat.LargeValueBytes;
        var head = _scratch.AsSpan(0, isLarge
            ? StoredRecord.Write(_scratch, index, info, value.Length, WriteCompressible(value, BlockKind.Value))
            : RecordHeader.Write(_scratch, index, info));
        _data.Add(key, head, isLarge ? [] : value);
        if (_hashCount == _hashes.Length) _hashes.GrowTo(Math.Max(MinHashes, 2 * _hashCount));
        _hashes.Span[_hashCount++] = StableHash.Of(key);
        _prefixes.Add(key);
        _runs.Add(key);
        Count(key, head.Length, index, info, value);
        if (_data.Bytes >= TableFormat.BlockBytes) EndDataBlock();
    }

    /// <summary>
    /// Completes the file, syncs it, and gives it its name. The caller syncs the directory. The table must have at least one record.
    /// </summary>
    public TableInfo Complete()
    {
        Invariant.Check(_hashCount > 0 && !_isComplete);
        EndDataBlock();
        var largest = _pendingLastKey;
        AddToIndex(largest);
        EndIndexBlock();
        var filter = WriteBlock(BloomFilter.Build(_hashes.Span[.._hashCount], [.. _prefixes.Hashes]), BlockKind.Filter, compress: false);
        foreach (var (content, lastKey) in _indexBlocks) AddAddress(_topIndex, lastKey, WriteBlock(content, BlockKind.Index, compress: false));
        var top = WriteBlock(_topIndex.Finish(), BlockKind.TopIndex, compress: false);
        var facts = new TableProperties(_hashCount, _tombstones, _keyBytes, _valueBytes, _dataBlocks, _sections);
        var properties = WriteBlock(facts.Encode(), BlockKind.Properties, compress: true);
        new TableFooter(filter, top, properties, FileNumber, _prefixes.Depth).Write(Take(TableFormat.FooterBytes));
        FlushBuffer();
        _file.DataSync();
        GiveName();
        _isComplete = true;
        _runs.Complete();
        return new TableInfo(FileNumber, _written, _hashCount, _smallest, largest) { Runs = _runs };
    }

    /// <summary>Closes the file. If it is not complete, it is deleted, as far as the disk permits.</summary>
    public void Dispose()
    {
        if (_isDisposed) return;
        _isDisposed = true;
        _file.Dispose();
        _buffer.Dispose();
        _hashes.Dispose();
        if (_isComplete) return;
        try
        {
            _fs.Delete(_temporaryPath);
        }
        catch (DiskException)
        {
            // The next start deletes files that no manifest names.
        }
    }

    /// <summary>
    /// Finds a shorter key that is greater than or equal to <paramref name="before"/>, and less than <paramref name="after"/>, if there is one.
    /// </summary>
    internal static ReadOnlySpan<byte> Separator(byte[] before, ReadOnlySpan<byte> after)
    {
        var common = before.AsSpan().CommonPrefixLength(after);
        if (common + 1 >= before.Length || common >= after.Length || before[common] + 1 >= after[common]) return before;
        before[common]++;
        return before.AsSpan(0, common + 1);
    }

    private void Count(ReadOnlySpan<byte> key, int headerBytes, LogIndex index, in RecordInfo info, ReadOnlySpan<byte> value)
    {
        if (info.IsTombstone) _tombstones++;
        _keyBytes += key.Length;
        _valueBytes += value.Length;
        var partition = StorageKey.PartitionOf(key);
        var generation = StorageKey.GenerationOf(key);
        if (_sections.Count == 0 || _sections[^1].Partition != partition || _sections[^1].Generation != generation)
            _sections.Add(new TableSection(partition, generation, 0, 0));
        var needsGcHorizon = !StorageKey.HasEnded(key, info, long.MaxValue);
        _sections[^1] = _sections[^1].With(index, needsGcHorizon ? info : info with { ExpiresAtMs = 0 }, key.Length + headerBytes + value.Length);
        if (key[StorageKey.PrefixBytes - 1] == StorageKey.UserSpace && index > _sections[^1].NewestIndex)
            _sections[^1] = _sections[^1] with { NewestIndex = index };
    }

    private void EndDataBlock()
    {
        if (_data.Count == 0) return;
        _pendingLastKey = _data.LastKey.ToArray();
        _pending = WriteCompressible(_data.Finish(), BlockKind.Data);
        _data.Reset();
        _dataBlocks++;
    }

    /// <summary>
    /// Attempts to compress data that does not compress are most of the work of writing it. So after each failure, twice as many blocks are stored
    /// without an attempt.
    /// </summary>
    private BlockAddress WriteCompressible(ReadOnlySpan<byte> content, BlockKind kind)
    {
        if (_untriedBlocks > 0)
        {
            _untriedBlocks--;
            return WriteBlock(content, kind, compress: false);
        }

        var address = WriteBlock(content, kind, compress: true);
        _nextUntriedBlocks = address.Length < content.Length ? 0 : Math.Clamp(_nextUntriedBlocks * 2, 1, MaxBlocksUntried);
        _untriedBlocks = _nextUntriedBlocks;
        return address;
    }

    /// <summary>The index entry of a block is written when the first key of the next block is known, so that its key can be short.</summary>
    private void AddToIndex(ReadOnlySpan<byte> key)
    {
        AddAddress(_index, key, _pending);
        _pendingLastKey = [];
        if (_index.Bytes >= TableFormat.BlockBytes) EndIndexBlock();
    }

    private void EndIndexBlock()
    {
        if (_index.Count == 0) return;
        _indexBlocks.Add((_index.Finish().ToArray(), _index.LastKey.ToArray()));
        _index.Reset();
    }

    private static void AddAddress(BlockBuilder block, ReadOnlySpan<byte> key, BlockAddress address)
    {
        Span<byte> payload = stackalloc byte[2 * Varint.MaxBytes];
        var length = Varint.Write(payload, (ulong)address.Offset);
        length += Varint.Write(payload[length..], (ulong)address.Length);
        block.Add(key, payload[..length], []);
    }

    private BlockAddress WriteBlock(ReadOnlySpan<byte> content, BlockKind kind, bool compress)
    {
        var maxBytes = BlockCodec.MaxStoredBytes(content.Length);
        if (_buffer.Length - _buffered < maxBytes) FlushBuffer();
        _buffer.GrowTo(Math.Max(WriteBufferBytes, maxBytes));
        var address = BlockCodec.Store(content, kind, compress, FileNumber, _written + _buffered, _buffer.Span[_buffered..]);
        _buffered += address.Length + TableFormat.TrailerBytes;
        return address;
    }

    private Span<byte> Take(int bytes)
    {
        if (_buffer.Length - _buffered < bytes) FlushBuffer();
        _buffered += bytes;
        return _buffer.Span.Slice(_buffered - bytes, bytes);
    }

    /// <summary>The new name may make the directory larger.</summary>
    private void GiveName()
    {
        try
        {
            _fs.Rename(_temporaryPath, _path);
        }
        catch (DiskException e) when (e.IsDiskFull)
        {
            throw new OutOfSpaceException(e);
        }
    }

    private void FlushBuffer()
    {
        for (var rest = _buffer.Span[.._buffered]; !rest.IsEmpty;)
        {
            var bytes = Math.Min(rest.Length, _pace?.RoomBytes ?? int.MaxValue);
            try
            {
                _file.Write(_written, rest[..bytes]);
            }
            catch (DiskException e) when (e.IsDiskFull)
            {
                throw new OutOfSpaceException(e);
            }

            rest = rest[bytes..];
            _written += bytes;
            _buffered -= bytes;
            if (_pace is null || !_pace.Add(bytes)) continue;
            _file.WriteBack(_written);
            _pace.OnWrittenBack();
        }
    }
}
