using KvStore.Protocol.Messages;
using KvStore.Protocol.Snapshots;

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
    private SnapshotReader _newest;
    private SnapshotTally? _tally;
    private long _position;

    /// <summary>Verifies a snapshot, and then owns its stream.</summary>
    /// <param name="progress">Gets the number of bytes that are verified.</param>
    /// <exception cref="SnapshotException">The snapshot is corrupt or incomplete.</exception>
    public RestorePoint(string name, Stream input, Action<long>? progress = null)
    {
        (Name, _input, _newest) = (name, input, new SnapshotReader(input));
        _snapshotEnd = SnapshotCheck.Run(_newest, progress);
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

    /// <summary>Returns the records with a prefix as puts. Those that have expired since the restore point are included.</summary>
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

    private IEnumerable<ReadOnlyMemory<byte>> Parts()
    {
        var merge = Increments == 0 ? null : new ChainMerge(End);
        var before = 0L;
        foreach (var (input, end) in NewestFirst())
        {
            input.Position = 0;
            var reader = new SnapshotReader(input) { ReadsIncrements = true };
            for (; reader.MoveNext(); Interlocked.Exchange(ref _position, before + reader.Position))
            {
                if (reader.Attempt != end.Partitions[reader.Partition].Attempt) continue;
                yield return merge is null ? reader.Records().ToArray() : merge.Take(reader, end);
            }

            merge?.EndFile(end);
            before += reader.Position;
        }

        _tally ??= merge!.Tally;
    }

    private IEnumerable<(Stream Input, SnapshotEnd End)> NewestFirst()
    {
        foreach (var (open, id) in Enumerable.Reverse(_increments))
        {
            using var input = open();
            var reader = new SnapshotReader(input) { ReadsIncrements = true };
            if (reader.Head.Id != id) throw new SnapshotException("an increment was replaced after it had been verified");
            yield return (input, reader.SkipToEnd());
        }

        yield return (_input, _snapshotEnd);
    }
}
