using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>
/// A snapshot and some of its increments, of which every byte was verified. Only the end of a file says which of its
/// records count, so they take a second pass.
/// </summary>
internal sealed class RestorePoint : IDisposable
{
    private readonly Stream _input;
    private readonly SnapshotEnd _snapshotEnd;
    private readonly List<(Func<Stream> Open, UInt128 Id)> _increments = [];
    private readonly List<Part> _parts = [];
    private SnapshotReader _newest;
    private SnapshotTally? _tally;
    private long _position;

    /// <summary>Verifies a snapshot, and then owns its stream.</summary>
    /// <param name="progress">Gets the number of bytes that are verified.</param>
    /// <exception cref="SnapshotException">The snapshot is corrupt or incomplete.</exception>
    public RestorePoint(string name, Stream input, Action<long>? progress = null)
    {
        (Name, _input, _newest) = (name, input, new SnapshotReader(input));
        _snapshotEnd = SnapshotCheck.Run(_newest, position =>
        {
            _parts.Add(new Part(_newest.Partition, _newest.Attempt, _newest.Place));
            progress?.Invoke(position);
        });
        (_tally, Bytes) = (_snapshotEnd.Tally, _newest.Position);
    }

    /// <summary>The path of the newest file, or "-".</summary>
    public string Name { get; private set; }

    /// <summary>The head of the newest file.</summary>
    public SnapshotHead Head => _newest.Head;

    public SnapshotEnd End => _newest.End!;

    /// <summary>Null if the cluster was open, or an earlier release wrote the file.</summary>
    public SnapshotTokens? Tokens => _newest.Tokens;

    /// <summary>The size of all files.</summary>
    public long Bytes { get; private set; }

    public int Increments => _increments.Count;

    /// <summary>The progress of <see cref="Records"/>. Any thread.</summary>
    public (long Bytes, double? Share) Done => (Interlocked.Read(ref _position), (double)Interlocked.Read(ref _position) / Bytes);

    /// <summary>Verifies the next increment, and advances to it. After a failure, the restore point is as before.</summary>
    /// <param name="open">Opens the file. It does not stay open, because a chain has thousands.</param>
    /// <exception cref="SnapshotException">The file is corrupt or incomplete, or does not follow the previous one.</exception>
    public void Add(ChainFile file, Func<Stream> open, Action<long>? progress = null)
    {
        using var input = open();
        var reader = new SnapshotReader(input) { ReadsIncrements = true };
        var end = SnapshotCheck.Run(reader, position => progress?.Invoke(Bytes + position));
        if (reader.Previous != Head.Id || reader.Head.Partitions != Head.Partitions)
            throw new SnapshotException("this increment does not follow the previous file");
        if (end.TimeMs != file.TimeMs) throw new SnapshotException("this increment has another time than its name");
        _increments.Add((open, reader.Head.Id));
        (Name, _newest, _tally, Bytes) = (file.Path, reader, null, Bytes + reader.Position);
    }

    /// <summary>Returns the tally of all records. For a chain, it reads them unless <see cref="Records"/> has done so.</summary>
    public SnapshotTally Tally(CancellationToken cancellation = default)
    {
        if (_tally is null)
            foreach (var _ in Parts()) cancellation.ThrowIfCancellationRequested();
        return _tally!.Value;
    }

    /// <summary>
    /// Returns the records with a prefix as puts: first the snapshot's, one partition after the other, then the
    /// increments'. Those that have expired since the restore point are included.
    /// </summary>
    public IEnumerable<WriteOperation> Records(ReadOnlyMemory<byte> prefix = default)
    {
        foreach (var records in Parts())
            for (var at = 0; TryTake(records, ref at, out var put);)
                if (put.Key.Span.StartsWith(prefix.Span)) yield return put;
    }

    public void Dispose() => _input.Dispose();

    /// <summary>Converts the record at an offset into a put, and advances the offset. Returns false at the end.</summary>
    private static bool TryTake(ReadOnlyMemory<byte> records, ref int at, out WriteOperation put)
    {
        put = default;
        var rest = records.Span[at..];
        if (!SnapshotRecord.TryTake(ref rest, out var record)) return false;

        // Key and value are at the end of the record.
        at = records.Length - rest.Length;
        var value = at - record.Value.Length;
        var key = value - record.Key.Length;
        put = new WriteOperation(WriteKind.Put, records[key..value], records[value..at]) { ExpiresAtMs = record.ExpiresAtMs };
        return true;
    }

    /// <summary>
    /// Returns the parts of the snapshot, and then those of the increments. A first pass over the increments only finds
    /// the keys that they replace. Restoring their scattered records first would cause needless compactions.
    /// </summary>
    private IEnumerable<ReadOnlyMemory<byte>> Parts()
    {
        Interlocked.Exchange(ref _position, 0);
        var merge = Increments == 0 ? null : new ChainMerge(End);
        if (merge is not null)
            foreach (var _ in IncrementParts(merge, advances: false)) yield return default;

        _input.Position = 0;
        var reader = new SnapshotReader(_input) { ReadsIncrements = true };
        foreach (var part in _parts.OrderBy(part => part.Partition))
        {
            if (part.Attempt != _snapshotEnd.Partitions[part.Partition].Attempt) continue;
            reader.MoveTo(part.Place);
            yield return merge is null ? reader.Records().ToArray() : merge.Take(reader, _snapshotEnd);
            Interlocked.Add(ref _position, reader.Position - part.Place.Position);
        }

        var tally = merge?.Tally;
        merge = new ChainMerge(End);
        foreach (var records in IncrementParts(merge, advances: true)) yield return records;
        _tally ??= tally;
    }

    /// <summary>Returns what counts of the increments, from the newest to the oldest.</summary>
    /// <param name="advances">Whether this pass counts as progress.</param>
    private IEnumerable<ReadOnlyMemory<byte>> IncrementParts(ChainMerge merge, bool advances)
    {
        foreach (var (open, id) in Enumerable.Reverse(_increments))
        {
            using var input = open();
            var reader = new SnapshotReader(input) { ReadsIncrements = true };
            if (reader.Head.Id != id) throw new SnapshotException("an increment was replaced after it had been verified");
            var end = reader.SkipToEnd();
            input.Position = 0;
            for (reader = new SnapshotReader(input) { ReadsIncrements = true }; reader.MoveNext();)
                if (reader.Attempt == end.Partitions[reader.Partition].Attempt) yield return merge.Take(reader, end);
            merge.EndFile(end);
            if (advances) Interlocked.Add(ref _position, reader.Position);
        }
    }

    /// <summary>Where some records of the snapshot stand. A file interleaves the parts of several partitions.</summary>
    private readonly record struct Part(ushort Partition, ushort Attempt, (long Position, ulong Seed) Place);
}
