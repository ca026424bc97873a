using System.Buffers.Binary;
using KvStore.Daemon.Backup;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Protocol.Client.Listing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.Shared.Queries;

/// <summary>
/// Keeps a listing of any size: its first records in memory, and the rest in a temporary file. Any thread may add
/// records, and then one reads them.
/// <code>each record of a block: u64 offset of the value's own block + 1 or 0, a record as in a ScanReply</code>
/// </summary>
internal sealed class RecordSpool : IDisposable
{
    private const long MemoryBytes = 24 << 20;

    /// <summary>The merge holds one block of each partition. So a larger value has a block of its own.</summary>
    private const int BlockBytes = 16 << 10;

    private readonly Lock _gate = new();
    private readonly string _directory;
    private SealedFile? _file;

    public RecordSpool(CtlContext context) =>
        (_directory, Memory) = (SnapshotPath.TemporaryDirectory(context), new ListingMemory(MemoryBytes, Spill));

    public ListingMemory Memory { get; }

    public void Dispose() => _file?.Dispose();

    private static IEnumerable<ListedRecord> RecordsBetween(SealedFile file, long start, long end)
    {
        while (start < end)
        {
            ReadOnlyMemory<byte> block = file.BlockAt(start);
            start += SealedFile.HeadBytes + block.Length;
            while (!block.IsEmpty)
            {
                var valueAt = BinaryPrimitives.ReadInt64LittleEndian(block.Span) - 1;
                var length = BinaryPrimitives.ReadInt32LittleEndian(block.Span[sizeof(long)..]);
                block = block[(sizeof(long) + sizeof(int))..];
                yield return new(ScanReply.RecordIn(block[..length]), valueAt < 0 ? null : LoaderOf(file, valueAt));
                block = block[length..];
            }
        }
    }

    private static Func<ReadOnlyMemory<byte>> LoaderOf(SealedFile file, long offset) => () => file.BlockAt(offset);

    private IEnumerable<ListedRecord> Spill(List<ScanRecord> records)
    {
        using var block = new FrameBuffer();
        lock (_gate)
        {
            var file = _file ??= new SealedFile(_directory, "the records");
            var valueAt = file.Length;
            foreach (var record in records)
                if (record.Value.Length > BlockBytes) file.Append(record.Value.Span);
            var start = file.Length;
            foreach (var record in records)
            {
                var isApart = record.Value.Length > BlockBytes;
                var writer = new WireWriter(block);
                writer.UInt64(isApart ? (ulong)valueAt + 1 : 0);
                var value = isApart ? default : record.Value.Span;
                ScanReply.AppendRecord(
                    ref writer, record.Key.Span, value, record.Revision, record.ExpiresAtMs, record.Lease);
                writer.Complete();
                if (isApart) valueAt += SealedFile.HeadBytes + record.Value.Length;
                if (block.Length < BlockBytes) continue;
                file.Append(block.Written);
                block.Clear();
            }

            if (block.Length > 0) file.Append(block.Written);
            return RecordsBetween(file, start, file.Length);
        }
    }
}
