using KvStore.Core.Io;
using KvStore.Core.Storage.Iteration;

namespace KvStore.Core.Storage;

/// <summary>
/// A scan that pins its own state. So scans of many partitions can be open at the same time, and be merged. Only the thread that opened a scan may
/// use it, and should dispose it soon. The spans are valid until the next move.
/// </summary>
internal sealed class PartitionScan : IDisposable
{
    private readonly ReadContext _context;
    private readonly int _lease;
    private readonly bool _includeOverlay;
    private readonly long _nowMs;
    private RecordCursor _cursor;
    private bool _started;

    internal PartitionScan(PartitionStore store, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool includeOverlay, long nowMs)
    {
        _context = ReadContext.Begin(store, StorageKey.UserSpace);
        (_lease, _includeOverlay, _nowMs) = (_context.Lease, includeOverlay, nowMs);
        try
        {
            _cursor = _context.Scan(start, end, includeOverlay, nowMs);
        }
        catch
        {
            _context.End(_lease);
            throw;
        }
    }

    /// <summary>The last entry that the scan sees.</summary>
    public Primitives.LogIndex ReadIndex => _context.State.Index;

    /// <summary>Hybrid clock ticks of the last entry that the scan sees.</summary>
    public ulong LogTime => _context.State.LogTime;

    public ReadOnlySpan<byte> Key => StorageKey.UserKeyOf(_cursor.Key);

    public RecordInfo Info => _cursor.Info;

    /// <summary>Size of the value, known without reading it.</summary>
    public int ValueBytes => _cursor.ValueBytes;

    /// <summary>A large value is read from the disk only now.</summary>
    /// <exception cref="CorruptionException">It is corrupt.</exception>
    public ReadOnlySpan<byte> Value => _context.ValueOf(_cursor);

    /// <summary>Moves to the next record. It may be a tombstone or have expired, which the caller must judge. False at the end.</summary>
    /// <exception cref="CorruptionException">A table in the way is corrupt.</exception>
    public bool MoveNext() => _context.MoveNext(_cursor, ref _started);

    /// <summary>Begins again before the first record of another range, in the same state.</summary>
    internal void Restart(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        _context.EndScans();
        (_cursor, _started) = (_context.Scan(start, end, _includeOverlay, _nowMs), false);
    }

    public void Dispose() => _context.End(_lease);
}
