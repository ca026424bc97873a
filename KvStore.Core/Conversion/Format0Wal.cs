using System.Buffers.Binary;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Wal;

namespace KvStore.Core.Conversion;

/// <summary>
/// Reads a write-ahead log of format 0. Its records are those of today. Its checksums have the node's incarnation as seed, and its batches name
/// segment and epoch where today's have a salt.
/// </summary>
internal sealed class Format0Wal(IFileSystem fs, string directory, ulong incarnation) : IDisposable
{
    private const int BatchHeadBytes = 56;

    private readonly SegmentScanner _scanner = new();
    private readonly Dictionary<ulong, IFile> _files = [];

    /// <summary>Takes a record. The payload is valid only during the call.</summary>
    public delegate void RecordVisitor(in WalRecordHeader record, WalAddress address, ReadOnlySpan<byte> payload);

    private sealed record Segment(
        IFile File, ulong Number, ulong Epoch, ulong FirstLsn, ulong Durable, ulong Previous, ulong PreviousEnd, uint Bytes, int FirstBatch);

    /// <summary>Visits all records in order. A torn tail ends the log, as it did at a start of the node.</summary>
    /// <exception cref="CorruptionException">The log is corrupt or incomplete. The records before the corruption were visited.</exception>
    /// <exception cref="DiskException">A segment cannot be opened.</exception>
    public void Replay(RecordVisitor visit)
    {
        var numbers = LogFiles.List(fs, directory);
        if (numbers.Count == 0) throw new CorruptionException(directory, 0, "the log has no segment");
        var segment = ReadHeader(numbers[0]);
        foreach (var number in numbers.Skip(1))
        {
            var successor = ReadHeader(number);
            if (successor.Previous != segment.Number)
                throw new CorruptionException(successor.File.Path, 0, $"segment {successor.Previous}, which comes before, is missing");
            var (end, lsn) = ReplayBatches(segment, successor.PreviousEnd, visit);
            if ((ulong)end != successor.PreviousEnd || lsn != successor.FirstLsn) throw BrokenBatch(segment, end);
            segment = successor;
        }

        var (tail, next) = ReplayBatches(segment, ulong.MaxValue, visit);
        CheckTail(segment, tail, next);
    }

    /// <summary>Reads the data of an entry that <see cref="Replay"/> has visited.</summary>
    /// <exception cref="CorruptionException">The record has changed since.</exception>
    public ReadOnlyMemory<byte> EntryData(WalAddress address, int payloadBytes)
    {
        var file = _files[address.Segment];
        var record = new byte[WalRecordHeader.Bytes + payloadBytes];
        if (file.Read(address.Offset, record) != record.Length || !WalRecordHeader.Read(record).IsIntact(record, []))
            throw new CorruptionException(file.Path, address.Offset, "the checksum of a record is wrong");
        return record.AsMemory(WalRecordHeader.Bytes + WalRecordHeader.EntryPrefixBytes);
    }

    public string PathOf(WalAddress address) => _files[address.Segment].Path;

    public void Dispose()
    {
        foreach (var file in _files.Values) file.Dispose();
    }

    private Segment ReadHeader(ulong number)
    {
        var file = _files[number] = fs.Open(Path.Combine(directory, WalFormat.SegmentName(number)), FileOpenMode.Read);
        _scanner.Open(file);
        var bytes = _scanner.Start();
        if (number > uint.MaxValue || bytes.Length < WalFormat.PageBytes || !bytes.StartsWith("KVDWALSG"u8) || U64(bytes, 16) != Checksum(bytes[24..])
            || U64(bytes, 56) != number || U32(bytes, 116) > WalFormat.MaxSegmentBytes)
            throw new CorruptionException(file.Path, 0, _scanner.Unreadable?.What ?? "the segment header is broken, or belongs to another node");
        return new Segment(file, number, U64(bytes, 64), U64(bytes, 72), U64(bytes, 80), U64(bytes, 88), U64(bytes, 96), U32(bytes, 112), (int)U32(bytes, 116));
    }

    /// <summary>Replays up to <paramref name="end"/> or the first invalid batch. Returns that offset, and the LSN that would come next.</summary>
    private (int Offset, ulong NextLsn) ReplayBatches(Segment segment, ulong end, RecordVisitor visit)
    {
        _scanner.Open(segment.File);
        var (offset, lsn) = (segment.FirstBatch, segment.FirstLsn);
        while ((ulong)offset < end && BatchAt(segment, offset) is { IsEmpty: false } batch && U64(batch, 32) == lsn)
        {
            var records = new RecordEnumerator(batch[BatchHeadBytes..]);
            while (records.MoveNext())
            {
                if (records.Header.Lsn.Value != lsn++) throw BrokenBatch(segment, offset);
                visit(records.Header, new WalAddress(segment.Number, offset + BatchHeadBytes + records.Offset), records.Payload);
            }

            if (!records.IsComplete) throw BrokenBatch(segment, offset);
            offset += WalFormat.AlignUp(batch.Length);
        }

        return (offset, lsn);
    }

    /// <summary>The log is corrupt, and not torn, if its header or a later batch says that the missing record was durable.</summary>
    private void CheckTail(Segment segment, int tail, ulong nextLsn)
    {
        if (segment.Durable >= nextLsn) throw BrokenBatch(segment, tail);
        for (var offset = tail; offset < _scanner.FileBytes; offset += WalFormat.PageBytes)
            if (BatchAt(segment, offset) is { IsEmpty: false } batch && U64(batch, 40) >= nextLsn) throw BrokenBatch(segment, tail);
        if (_scanner.Unreadable is var (place, reason)) throw new CorruptionException(segment.File.Path, place, reason);

        // A node cut a segment short only after it had written the next one.
        if (_scanner.FileBytes < segment.Bytes)
            throw new CorruptionException(segment.File.Path, _scanner.FileBytes, "the file is cut short, or the next segment is missing");
    }

    /// <summary>The head and the records of a valid batch. Empty if there is none at this offset.</summary>
    private ReadOnlySpan<byte> BatchAt(Segment segment, int offset)
    {
        var head = _scanner.Bytes(offset, BatchHeadBytes);
        if (head.Length < BatchHeadBytes || !head.StartsWith("KVWB"u8) || U64(head, 16) != segment.Number || U64(head, 24) != segment.Epoch
            || U32(head, 52) != offset / WalFormat.PageBytes || U32(head, 4) > _scanner.FileBytes - offset - BatchHeadBytes)
            return [];
        var length = BatchHeadBytes + (int)U32(head, 4);
        var batch = _scanner.Bytes(offset, length);
        return batch.Length == length && U64(batch, 8) == Checksum(batch[16..]) ? batch : [];
    }

    private CorruptionException BrokenBatch(Segment segment, int offset) =>
        new(segment.File.Path, offset, _scanner.Unreadable?.What ?? "a batch is missing or its checksum is wrong");

    private ulong Checksum(ReadOnlySpan<byte> bytes) => StableHash.Of(bytes, (long)incarnation);

    private static uint U32(ReadOnlySpan<byte> bytes, int at) => BinaryPrimitives.ReadUInt32LittleEndian(bytes[at..]);

    private static ulong U64(ReadOnlySpan<byte> bytes, int at) => BinaryPrimitives.ReadUInt64LittleEndian(bytes[at..]);
}
