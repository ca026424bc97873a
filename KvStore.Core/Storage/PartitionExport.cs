using System.Buffers;
using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>
/// A consistent snapshot of a partition, read chunk by chunk. It has every record that is not gone, including tombstones. One owner at a time.
/// </summary>
internal sealed class PartitionExport : IDisposable
{
    /// <summary>A chunk ends when so many records were passed over, because the receiver takes a long silence for a broken stream.</summary>
    internal const int MaxPassedOver = 10_000;

    private readonly PinnedRecords _records;
    private readonly ArrayBufferWriter<byte> _chunk = new();
    private uint _number;
    private bool _ended;

    /// <param name="records">The records of all key spaces. The export disposes them.</param>
    internal PartitionExport(PinnedRecords records, byte[] configuration)
    {
        _records = records;
        Configuration = configuration;
    }

    /// <summary>The last entry that the snapshot includes.</summary>
    public AppliedState State => _records.State;

    public byte[] Configuration { get; }

    public LogIndex GcHorizon => _records.GcHorizon;

    /// <summary>
    /// Appends the next chunk, which has about <paramref name="maxBytes"/> at most, or a single larger record. It has none at all if only records that are
    /// gone come next, or if nothing is left. False if this was the last chunk.
    /// </summary>
    /// <exception cref="Io.CorruptionException">A table is corrupt: the export cannot continue.</exception>
    public bool Read(IBufferWriter<byte> chunk, int maxBytes)
    {
        ArgumentNullException.ThrowIfNull(chunk);
        Invariant.Check(!_ended);
        var cursor = _records.Cursor;
        _chunk.ResetWrittenCount();
        _chunk.GetSpan(SnapshotChunk.HeaderBytes);
        _chunk.Advance(SnapshotChunk.HeaderBytes);
        for (var passedOver = 0; cursor.IsValid && passedOver < MaxPassedOver && HasCapacity(cursor.ValueBytes); cursor.Next())
        {
            if (_records.IsGone) passedOver++;
            else SnapshotChunk.AppendRecord(_chunk, cursor);
        }

        _ended = !cursor.IsValid;
        var target = chunk.GetSpan(_chunk.WrittenCount);
        _chunk.WrittenSpan.CopyTo(target);
        SnapshotChunk.Seal(target[.._chunk.WrittenCount], _number++, _ended, GcHorizon);
        chunk.Advance(_chunk.WrittenCount);
        return !_ended;

        bool HasCapacity(int valueBytes) => _chunk.WrittenCount == SnapshotChunk.HeaderBytes || _chunk.WrittenCount + valueBytes <= maxBytes;
    }

    public void Dispose() => _records.Dispose();
}
