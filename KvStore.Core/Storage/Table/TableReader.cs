using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>An open table. Any thread may call everything. Only the top index is kept outside the block cache.</summary>
internal sealed unsafe class TableReader : IDisposable
{
    private const int IoError = 5; // EIO

    /// <summary>Larger blocks take too long for threads that must not wait, even from memory.</summary>
    private const int LargeBlockBytes = 512 << 10;

    /// <summary>A larger filter that the cache cannot keep is not used. Reading it for each get would cost more than the blocks that it saves.</summary>
    private const int MaxUnkeptFilterBytes = 4 * TableFormat.BlockBytes;

    /// <summary>No more of one block is read ahead, because a reply may have no room for a large value.</summary>
    private const int MaxAheadBytes = 64 << 10;

    private readonly IFile _file;
    private readonly BlockCache _cache;
    private readonly TableFooter _footer;
    private readonly byte[] _topIndex;
    private readonly long _bytes;
    private readonly Lock _keeping = new();
    private BlockRef _keptFilter;
    private volatile bool _isFilterKept;
    private volatile bool _isFilterCorrupt;

    private TableReader(IFile file, BlockCache cache, TableFooter footer, byte[] topIndex, long bytes)
    {
        _file = file;
        _cache = cache;
        _footer = footer;
        _topIndex = topIndex;
        _bytes = bytes;
    }

    public string Path => _file.Path;

    public byte[] TopIndex => _topIndex;

    public ulong FileNumber => _footer.FileNumber;

    private long FrameStart => Math.Clamp(Math.Min(_footer.Filter.Offset, Math.Min(_footer.Properties.Offset, _footer.TopIndex.Offset)), 0, _bytes);

    /// <summary>Opens the file and reads footer and top index.</summary>
    /// <exception cref="CorruptionException">The table is missing or corrupt, or its length differs from the manifest.</exception>
    public static TableReader Open(IFileSystem fs, string path, TableInfo info, BlockCache cache)
    {
        var file = OpenFile(fs, path);
        try
        {
            if (file.Length != info.Bytes) throw new CorruptionException(path, 0, $"{file.Length} bytes long, the manifest says {info.Bytes}");
            var footer = ReadFooter(file, info);
            CheckAddress(footer.TopIndex, info.Bytes, path);
            var topIndex = ReadWhole(file, footer.TopIndex, BlockKind.TopIndex, info.FileNumber);
            return new TableReader(file, cache, footer, topIndex, info.Bytes);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    public TableProperties ReadProperties()
    {
        try
        {
            CheckAddress(_footer.Properties, _bytes, Path);
            return TableProperties.Decode(ReadWhole(_file, _footer.Properties, BlockKind.Properties, FileNumber));
        }
        catch (Exception e) when (e is FormatException or OverflowException)
        {
            throw new CorruptionException(Path, _footer.Properties.Offset, e.Message);
        }
    }

    /// <summary>Reads properties and filter.</summary>
    /// <returns>The size of what stands behind the records.</returns>
    public long CheckFrame()
    {
        ReadProperties();
        ReadUncached(_footer.Filter, BlockKind.Filter).Release();
        return _bytes - FrameStart;
    }

    /// <summary>What <see cref="Open"/> and <see cref="CheckFrame"/> read next comes from the disk itself.</summary>
    public void DropCachedFrame() => DropCached(FrameStart, _bytes - FrameStart);

    /// <inheritdoc cref="IFile.DropCached"/>
    public (long From, long To) DropCached(long offset, long length) => _file.DropCached(offset, length);

    /// <summary>Finds a record. Its value is in <paramref name="held"/>, which the caller releases.</summary>
    /// <param name="hash">XXH3-64 of the key.</param>
    /// <param name="access">Through the cache, or from it alone.</param>
    /// <param name="maxValueBytes">A larger value is not read.</param>
    /// <param name="valueBytes">The size of the value, also of one that is not read.</param>
    public Lookup Find(
        ReadOnlySpan<byte> key, ulong hash, BlockAccess access, int maxValueBytes, out LogIndex index, out RecordInfo info, out ReadOnlySpan<byte> value,
        out int valueBytes, out BlockRef held)
    {
        index = default;
        info = default;
        value = default;
        valueBytes = 0;
        held = default;
        var lookup = _isFilterCorrupt ? Lookup.Found : AskFilter(hash, access);
        if (lookup != Lookup.Found) return lookup;
        lookup = FindBlock(key, access, out var address);
        if (lookup != Lookup.Found) return lookup;
        if (!TryReadBlock(address, BlockKind.Data, access, out held)) return Lookup.NeedsDisk;
        try
        {
            if (new BlockReader(held.Content).TryFind(key, out var payload))
            {
                var record = StoredRecord.Read(payload);
                (index, info, valueBytes) = (record.Index, record.Info, record.ValueBytes);
                if (record.ValueBytes > maxValueBytes) return Lookup.ValueTooLarge;
                if (record.ValueBlock is not null) return FindValue(record, access, ref held, out value);
                value = payload[record.ValueAt..];
                return Lookup.Found;
            }
        }
        catch (FormatException e)
        {
            held.Release();
            held = default;
            throw new CorruptionException(Path, address.Offset, e.Message);
        }

        held.Release();
        held = default;
        return Lookup.Absent;
    }

    /// <summary>Whether the table may have a key with the deepest of some <see cref="KeyPrefixes"/>.</summary>
    /// <exception cref="CorruptionException">The filter is corrupt. From now on, the table does without it.</exception>
    public bool MayHave(ReadOnlySpan<ulong> prefixes)
    {
        var depth = Math.Min(prefixes.Length, _footer.PrefixDepth);
        return depth == 0 || _isFilterCorrupt || AskFilter(prefixes[depth - 1], BlockAccess.Cached) != Lookup.Absent;
    }

    /// <summary>Asks for the first block of a scan, and for some bytes behind it if the scan reaches them.</summary>
    public void ReadAhead(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end, BlockAccess pass, int moreBytes)
    {
        if (FindBlock(first, pass, out var from) != Lookup.Found || pass != BlockAccess.DataAhead) return;
        CheckAddress(from, _bytes, Path);
        var last = FindBlock(end, BlockAccess.InMemory, out var to) == Lookup.Found ? to.Offset + to.Length : FrameStart;
        var bytes = Math.Clamp(last - from.Offset, from.Length, from.Length + moreBytes);
        _file.ReadAhead(from.Offset, bytes + TableFormat.TrailerBytes);
    }

    /// <summary>Reads a block for a scan through the cache. The caller releases it.</summary>
    public BlockRef ReadBlock(BlockAddress address, BlockKind kind)
    {
        if (_cache.TryGet(FileNumber, address.Offset, counts: false, out var block)) return block;
        return _cache.Insert(Load(address, kind, mayWait: true), FileNumber, address.Offset);
    }

    /// <summary>Reads a block from the disk, without the cache. The caller releases it.</summary>
    public BlockRef ReadUncached(BlockAddress address, BlockKind kind) => _cache.KeepPrivate(Load(address, kind, mayWait: true));

    /// <summary>The address in an index entry.</summary>
    public static BlockAddress AddressIn(ReadOnlySpan<byte> payload)
    {
        var at = 0;
        if (!Varint.TryRead(payload, ref at, out var offset) || !Varint.TryReadLength(payload, ref at, TableFormat.MaxBlockBytes, out var length))
            throw new FormatException("an index entry is broken");
        return new BlockAddress((long)offset, length);
    }

    public void Dispose()
    {
        if (_isFilterKept) _cache.EndKeeping(_keptFilter);
        _isFilterKept = false;
        _file.Dispose();
    }

    private bool TryReadBlock(BlockAddress address, BlockKind kind, BlockAccess access, out BlockRef block)
    {
        if (_cache.TryGet(FileNumber, address.Offset, counts: true, out block)) return true;
        if ((access, kind) is (BlockAccess.IndexAhead, _) or (BlockAccess.DataAhead, not BlockKind.Index)
            or (BlockAccess.ValueAhead, BlockKind.Value))
        {
            _file.ReadAhead(address.Offset, Math.Min(address.Length + TableFormat.TrailerBytes, MaxAheadBytes));
            return false;
        }

        var loaded = Load(address, kind, mayWait: access != BlockAccess.InMemory);
        if (loaded == null) return false;
        block = _cache.Insert(loaded, FileNumber, address.Offset);
        return true;
    }

    /// <summary>Holds the block of a large value instead of the block of its key.</summary>
    private Lookup FindValue(scoped in StoredRecord record, BlockAccess access, scoped ref BlockRef held, out ReadOnlySpan<byte> value)
    {
        var address = record.ValueBlock!.Value;
        held.Release();
        held = default;
        value = default;
        if (!TryReadBlock(address, BlockKind.Value, access, out held)) return Lookup.NeedsDisk;
        value = held.Content;
        return value.Length == record.ValueBytes ? Lookup.Found : throw new FormatException("a value of another size");
    }

    /// <summary>Absent is certain. Found only means that the key may be there.</summary>
    /// <exception cref="CorruptionException">The filter is corrupt. From now on, the table does without it.</exception>
    private Lookup AskFilter(ulong hash, BlockAccess access)
    {
        try
        {
            return ReadFilter(hash, access);
        }
        catch (CorruptionException corruption) when (access != BlockAccess.InMemory)
        {
            _isFilterCorrupt = true;
            throw new CorruptionException(corruption.Path, corruption.Offset, corruption.What) { IsDispensable = true };
        }
    }

    private Lookup ReadFilter(ulong hash, BlockAccess access)
    {
        if (_isFilterKept) return InFilter(_keptFilter, hash);
        if (_footer.Filter.Length > MaxUnkeptFilterBytes && !_cache.CanKeep(_footer.Filter.Length + TableFormat.TrailerBytes)) return Lookup.Found;
        if (!_cache.TryGet(FileNumber, _footer.Filter.Offset, counts: true, out var filter))
        {
            var block = Load(_footer.Filter, BlockKind.Filter, mayWait: access != BlockAccess.InMemory);
            if (block == null) return Lookup.NeedsDisk;
            if (TryKeepFilter(block)) return InFilter(_keptFilter, hash);
            if (_isFilterKept)
            {
                // Another reader was faster.
                _cache.Free(block);
                return InFilter(_keptFilter, hash);
            }

            filter = _cache.Insert(block, FileNumber, _footer.Filter.Offset);
        }

        try
        {
            return InFilter(filter, hash);
        }
        finally
        {
            filter.Release();
        }
    }

    private Lookup InFilter(in BlockRef filter, ulong hash)
    {
        try
        {
            return BloomFilter.MayContain(filter.Content, hash) ? Lookup.Found : Lookup.Absent;
        }
        catch (FormatException e)
        {
            throw new CorruptionException(Path, _footer.Filter.Offset, e.Message);
        }
    }

    private bool TryKeepFilter(CachedBlock* filter)
    {
        lock (_keeping)
        {
            if (_isFilterKept || !_cache.TryKeep(filter, out _keptFilter)) return false;
            _isFilterKept = true;
            return true;
        }
    }

    /// <summary>The one data block in which the key can be.</summary>
    private Lookup FindBlock(ReadOnlySpan<byte> key, BlockAccess access, out BlockAddress address)
    {
        address = default;
        var offset = _footer.TopIndex.Offset;
        BlockRef index = default;
        try
        {
            if (!new BlockReader(_topIndex).TryFindCeiling(key, out var payload)) return Lookup.Absent;
            var indexAddress = AddressIn(payload);
            offset = indexAddress.Offset;
            if (!TryReadBlock(indexAddress, BlockKind.Index, access, out index)) return Lookup.NeedsDisk;
            if (!new BlockReader(index.Content).TryFindCeiling(key, out payload)) return Lookup.Absent;
            address = AddressIn(payload);
            return Lookup.Found;
        }
        catch (FormatException e)
        {
            throw new CorruptionException(Path, offset, e.Message);
        }
        finally
        {
            index.Release();
        }
    }

    /// <summary>
    /// Reads a stored block. One that is not compressed is used without copying it. Null if only the disk has the block, and the caller may not wait.
    /// </summary>
    private CachedBlock* Load(BlockAddress address, BlockKind kind, bool mayWait)
    {
        CheckAddress(address, _bytes, Path);
        if (!mayWait && address.Length > LargeBlockBytes) return null;
        CachedAttempt.Spend(address.Length);
        var block = _cache.Allocate(address.Length + TableFormat.TrailerBytes);
        try
        {
            var stored = CachedBlock.Content(block);
            if (mayWait && !CachedAttempt.IsRunning) Read(_file, address.Offset, stored);
            else if (!_file.TryReadNow(address.Offset, stored))
            {
                if (mayWait) throw new ColdReadException();
                _cache.Free(block);
                return null;
            }

            var length = BlockCodec.Check(stored, kind, FileNumber, address.Offset, Path, out var isCompressed);
            if (!isCompressed)
            {
                block->Length = length;
                return block;
            }

            var content = _cache.Allocate(length);
            try
            {
                BlockCodec.Decompress(stored, CachedBlock.Content(content), Path, address.Offset);
            }
            catch
            {
                _cache.Free(content);
                throw;
            }

            _cache.Free(block);
            return content;
        }
        catch
        {
            _cache.Free(block);
            throw;
        }
    }

    /// <summary>A file that the disk cannot open counts as corrupt, like one that it cannot read. A lack of descriptors is different.</summary>
    private static IFile OpenFile(IFileSystem fs, string path)
    {
        try
        {
            return fs.FileExists(path) ? fs.Open(path, FileOpenMode.Read) : throw new CorruptionException(path, 0, "the table is missing");
        }
        catch (DiskException e) when (e.Errno == IoError)
        {
            throw new CorruptionException(path, 0, $"cannot be opened: {e.Message}");
        }
    }

    private static TableFooter ReadFooter(IFile file, TableInfo info)
    {
        var at = info.Bytes - TableFormat.FooterBytes;
        Span<byte> bytes = stackalloc byte[TableFormat.FooterBytes];
        try
        {
            if (at < 0) throw new FormatException("the table is too short");
            Read(file, at, bytes);
            var footer = TableFooter.Read(bytes);
            return footer.FileNumber == info.FileNumber ? footer : throw new FormatException($"this is table {footer.FileNumber}");
        }
        catch (FormatException e)
        {
            throw new CorruptionException(file.Path, Math.Max(0, at), e.Message);
        }
    }

    /// <summary>Data that the disk cannot read counts as corrupt, because a copy from another replica must replace it.</summary>
    private static void Read(IFile file, long offset, Span<byte> bytes)
    {
        try
        {
            if (file.Read(offset, bytes) != bytes.Length) throw new CorruptionException(file.Path, offset, "the file ends within a block");
        }
        catch (DiskException e) when (!e.IsShortage)
        {
            throw new CorruptionException(file.Path, offset, $"cannot be read: {e.Message}");
        }
    }

    /// <summary>Checks an address before memory is taken for the block.</summary>
    private static void CheckAddress(BlockAddress address, long tableBytes, string path)
    {
        if (address.Offset < 0 || address.Length < 0 || address.Length > tableBytes - address.Offset - TableFormat.TrailerBytes)
            throw new CorruptionException(path, Math.Max(0, address.Offset), "an address beyond the end of the table");
    }

    /// <summary>Reads a block outside the cache.</summary>
    private static byte[] ReadWhole(IFile file, BlockAddress address, BlockKind kind, ulong fileNumber)
    {
        var stored = new byte[address.Length + TableFormat.TrailerBytes];
        Read(file, address.Offset, stored);
        var content = new byte[BlockCodec.Check(stored, kind, fileNumber, address.Offset, file.Path, out var isCompressed)];
        if (isCompressed) BlockCodec.Decompress(stored, content, file.Path, address.Offset);
        else stored.AsSpan(0, content.Length).CopyTo(content);
        return content;
    }
}
