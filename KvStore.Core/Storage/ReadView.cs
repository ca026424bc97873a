using KvStore.Core.Primitives;

namespace KvStore.Core.Storage;

/// <summary>
/// A pinned, consistent state of one partition: what was applied at that moment, and on request the overlay. Only the thread that pinned it may use
/// it, and should dispose it soon, because it holds memory and files.
/// </summary>
internal readonly ref struct ReadView : IDisposable
{
    private readonly ReadContext _context;
    private readonly int _lease;

    internal ReadView(ReadContext context)
    {
        _context = context;
        _lease = context.Lease;
    }

    /// <summary>Lets a caller keep several views in a collection. It must still end each on this thread.</summary>
    internal ReadContext Context => _context;

    /// <summary>The last entry in the view.</summary>
    public LogIndex ReadIndex => _context.State.Index;

    /// <summary>Hybrid clock ticks of the entry at <see cref="ReadIndex"/>.</summary>
    public ulong LogTime => _context.State.LogTime;

    /// <summary>See <see cref="PartitionOverlay.ShowsDetached"/>. Only reads with the overlay see them.</summary>
    public bool ShowsDetached => _context.ShowsDetached;

    /// <summary>The size of the value that the last search did not read. Valid only after <see cref="Lookup.ValueTooLarge"/>.</summary>
    public int UnreadBytes => _context.UnreadBytes;

    /// <summary>
    /// Finds the newest record of a key. This may be a tombstone or an expired record, which the caller must judge. The value is valid until the next
    /// call on this view, or until its end.
    /// </summary>
    /// <exception cref="Io.CorruptionException">A table that might hold the key is corrupt.</exception>
    public bool TryGet(ReadOnlySpan<byte> key, bool includeOverlay, out RecordInfo info, out ReadOnlySpan<byte> value) =>
        Find(key, includeOverlay, int.MaxValue, out info, out value) == Lookup.Found;

    /// <summary>The same without the value. A large value is not read.</summary>
    /// <exception cref="Io.CorruptionException">A table that might hold the key is corrupt.</exception>
    public bool TryGet(ReadOnlySpan<byte> key, bool includeOverlay, out RecordInfo info) => Find(key, includeOverlay, 0, out info, out _) != Lookup.Absent;

    /// <summary>
    /// As <see cref="TryGet(ReadOnlySpan{byte}, bool, out RecordInfo, out ReadOnlySpan{byte})"/>, but a value above a size is not read
    /// (<see cref="Lookup.ValueTooLarge"/>).
    /// </summary>
    /// <exception cref="Io.CorruptionException">A table that might hold the key is corrupt.</exception>
    public Lookup Find(ReadOnlySpan<byte> key, bool includeOverlay, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value) =>
        _context.Find(key, includeOverlay, maxValueBytes, out info, out value);

    /// <summary>
    /// As <see cref="TryGet"/>, but without the disk. If a necessary block is not in memory, the result is <see cref="Lookup.NeedsDisk"/>. Allocates
    /// nothing.
    /// </summary>
    public Lookup FindInMemory(ReadOnlySpan<byte> key, bool includeOverlay, out RecordInfo info, out ReadOnlySpan<byte> value) =>
        _context.FindInMemory(key, includeOverlay, int.MaxValue, out info, out value);

    /// <summary>The same, but a value above a size is not read (<see cref="Lookup.ValueTooLarge"/>).</summary>
    public Lookup FindInMemory(ReadOnlySpan<byte> key, bool includeOverlay, int maxValueBytes, out RecordInfo info, out ReadOnlySpan<byte> value) =>
        _context.FindInMemory(key, includeOverlay, maxValueBytes, out info, out value);

    /// <summary>The same without the value.</summary>
    public Lookup FindInMemory(ReadOnlySpan<byte> key, bool includeOverlay, out RecordInfo info)
    {
        var lookup = _context.FindInMemory(key, includeOverlay, 0, out info, out _);
        return lookup == Lookup.ValueTooLarge ? Lookup.Found : lookup;
    }

    /// <inheritdoc cref="ReadContext.IsInActiveMemTable"/>
    internal bool IsInActiveMemTable(ReadOnlySpan<byte> key) => _context.IsInActiveMemTable(key);

    /// <summary>
    /// The newest record of each key from <paramref name="start"/> (inclusive) to <paramref name="end"/> (exclusive; empty: to the last key), tombstones
    /// included.
    /// </summary>
    public RecordIterator Scan(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool includeOverlay) =>
        new(_context, _context.Scan(start, end, includeOverlay));

    public void Dispose() => _context.End(_lease);
}
