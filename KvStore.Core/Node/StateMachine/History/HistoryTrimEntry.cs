using System.Buffers.Binary;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;

namespace KvStore.Core.Node.StateMachine.History;

/// <summary>
/// An entry that drops the oldest rows of the history: the <see cref="EntryHeader"/>, the first revision to drop (u64), and
/// the first to keep (u64). If that one is in the future, the history continues there.
/// </summary>
/// <remarks>
/// An empty record takes the place of a row, and expires as a new row would. A tombstone would not expire. It would reappear
/// on those replicas that have dropped a later row of its slot, and their digests would differ.
/// </remarks>
internal sealed class HistoryTrimEntry : EntryHandler
{
    /// <summary>One entry drops no more rows, because other partitions wait meanwhile.</summary>
    public const int MaxRows = 10_000;

    private const int Size = EntryHeader.Size + (2 * sizeof(long));

    /// <summary>Creates a payload. The leader fills in the rest of the header.</summary>
    public static byte[] Of(long first, long kept)
    {
        var payload = new byte[Size];
        payload[0] = (byte)EntryKind.HistoryTrim;
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(EntryHeader.Size), first);
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(EntryHeader.Size + sizeof(long)), kept);
        return payload;
    }

    public static (long First, long Kept) RangeIn(ReadOnlySpan<byte> payload) => (
        BinaryPrimitives.ReadInt64LittleEndian(payload[EntryHeader.Size..]),
        BinaryPrimitives.ReadInt64LittleEndian(payload[(EntryHeader.Size + sizeof(long))..]));

    public override bool IsWellFormed(ReadOnlySpan<byte> payload) =>
        payload.Length == Size && RangeIn(payload) is ( > 0 and var first, < long.MaxValue / 2 and var kept)
        && first <= kept && kept - first <= MaxRows;

    public override EntryRecords RecordsFor(PartitionStore store, LogIndex index, ReadOnlySpan<byte> payload, bool isAwaited) => new Newest(index);

    public override bool TryApply(
        PartitionStore store, in CommittedEntry entry, EntryRecords? records, ref PartitionStateMachine.Outcome outcome)
    {
        if ((((Newest?)records)?.Revision ?? RevisionOf(store, mayWait: false)) is not { } newest) return false;
        store.Skip(Size);
        if (newest == 0) return true;

        // Since the proposal, new rows may have taken the slots of the oldest.
        var (first, kept) = RangeIn(entry.Payload);
        for (var revision = Math.Max(first, newest - HistoryRow.Slots); revision < Math.Min(kept, newest); revision++)
            HistoryRow.PutOlder(store, entry, revision, []);
        store.NotePerishable(entry.Version.Index);
        if (kept > newest) new HistoryRow(entry.Version.Index, []).PutNewest(store, entry, kept);
        return true;
    }

    /// <summary>Returns null if that needs the disk, and the thread may not wait.</summary>
    private static long? RevisionOf(PartitionStore store, bool mayWait)
    {
        using var view = store.PinBoth();
        return new HistoryView(view, mayWait) is { NeedsWorker: false } history ? history.Revision : null;
    }

    private sealed class Newest(LogIndex index) : EntryRecords(index)
    {
        public long? Revision { get; private set; }

        protected override void ReadTables(PartitionStore store) => Revision = RevisionOf(store, mayWait: true);
    }
}
