using KvStore.Core.Io;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage.Table;

/// <summary>
/// A table that some version names. It is opened for the first read. References are counted. When the last version that names the table is gone,
/// the engine deletes the file.
/// </summary>
/// <param name="next">The generation that was to begin next when the table was complete. Neither it nor a later one can be in the table.</param>
internal sealed class TableFile(
    IFileSystem fs, string directory, TableInfo info, BlockCache cache, Generation next, Action<TableFile> onUnwanted)
{
    private readonly Lock _opening = new();
    private TableReader? _reader;
    private IReadOnlyList<TableSection>? _sections;
    private int _references;
    private bool _isKept;
    private bool _areSharesClaimed;

    public TableInfo Info { get; } = info;

    public string Path { get; } = System.IO.Path.Combine(directory, TableFormat.FileName(info.FileNumber));

    /// <summary>Whether a running compaction reads the table. Under the engine's lock.</summary>
    public bool IsBusy { get; set; }

    /// <summary>How much of it is known to belong to dead generations, 0 to 1.</summary>
    public double DeadShare { get; set; }

    /// <summary>How many of its records are known to be gone (<see cref="RecordInfo.IsGone"/>), 0 to 1.</summary>
    public double GoneShare { get; set; }

    /// <summary>
    /// Whether a read has met corruption in it, and it was not rewritten yet (<see cref="Compaction.CorruptTables"/>). Changes under the engine's lock.
    /// </summary>
    public bool IsCorrupt { get; set; }

    /// <summary>Set if a merge has found the table wrong despite its checksums. No part of it is trusted then.</summary>
    public CorruptionException? Mismatch { get; set; }

    /// <summary>Whether compaction must leave the table alone, because live records in it cannot be read, or may be so. Under the engine's lock.</summary>
    public bool IsQuarantined { get; set; }

    /// <summary>Whether it has to be found out what can be read of it. Under the engine's lock.</summary>
    public bool MustBeExamined { get; set; }

    /// <summary>How long the table was left alone after the last examination, in nanoseconds. 0 if there was none.</summary>
    public long QuarantineNs { get; set; }

    /// <summary>How much of the file each partition has. Null until <see cref="ReadShares"/> has succeeded.</summary>
    public TableShare[]? Shares { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>The open table.</summary>
    /// <exception cref="CorruptionException">It is missing or corrupt.</exception>
    public TableReader Reader => Volatile.Read(ref _reader) ?? OpenReader();

    /// <summary>The open table, or null if it has not been read yet.</summary>
    public TableReader? ReaderIfOpen => Volatile.Read(ref _reader);

    /// <summary>Whether the table may have the record with a storage key.</summary>
    public bool Covers(ReadOnlySpan<byte> storageKey) =>
        Info.Covers(storageKey) && MayHold(StorageKey.GenerationOf(storageKey)) && Info.Runs?.HasSpaceOf(storageKey) != false;

    /// <summary>Whether it may have records of a generation. So a corrupt table does not affect a partition that was replaced after it was written.</summary>
    public bool MayHold(Generation generation) => generation.CompareTo(next) < 0;

    /// <summary>Whether it may have a user record that was written after an entry. The first call reads the disk.</summary>
    /// <exception cref="CorruptionException">The table is missing or corrupt.</exception>
    public bool HasChanges(PartitionId partition, LogIndex since) => (_sections ??= Reader.ReadProperties().Sections)
        .Any(section => section.Partition == partition && section.NewestIndex > since);

    /// <summary>Reads from the disk what no record stands in: the end of the file, properties and filter.</summary>
    /// <returns>Its size.</returns>
    /// <exception cref="CorruptionException">The file is missing, or some of that is corrupt.</exception>
    public long CheckFrame()
    {
        using (var cached = TableReader.Open(fs, Path, Info, cache)) cached.DropCachedFrame();
        using var reader = TableReader.Open(fs, Path, Info, cache);
        return reader.CheckFrame();
    }

    /// <summary>True for the first caller, who then calls <see cref="ReadShares"/>.</summary>
    public bool TryClaimShares() => !Interlocked.Exchange(ref _areSharesClaimed, true);

    /// <summary>Reads the disk, and leaves the file closed.</summary>
    public void ReadShares()
    {
        using var reader = TableReader.Open(fs, Path, Info, cache);
        Shares = TableShares.Read(reader, Info.Bytes);
    }

    public void AddReference() => Interlocked.Increment(ref _references);

    public void Release()
    {
        var left = Interlocked.Decrement(ref _references);
        Invariant.Check(left >= 0);
        if (left == 0) onUnwanted(this);
    }

    /// <summary>The engine closes. From now on, the end of the last reference does not mean that the file is useless.</summary>
    public void KeepFile() => Volatile.Write(ref _isKept, true);

    /// <summary>Closes a table without readers, and deletes the file unless it is kept.</summary>
    public void Retire()
    {
        _reader?.Dispose();
        _reader = null;
        if (!Volatile.Read(ref _isKept) && fs.FileExists(Path)) fs.Delete(Path);
    }

    private TableReader OpenReader()
    {
        if (CachedAttempt.IsRunning) throw new ColdReadException();
        lock (_opening)
        {
            _reader ??= TableReader.Open(fs, Path, Info, cache);
            return _reader;
        }
    }
}
