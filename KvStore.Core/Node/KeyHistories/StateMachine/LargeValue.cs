using KvStore.Core.Node.StateMachine;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>
/// A past value above <see cref="RecordedChange.MaxValueBytes"/>. It is stored when a write replaces it, in a system
/// record of its own: 'w', the head's id and the slot of its change. So a list of changes does not read it, and a trim
/// can drop it without its change.
/// </summary>
/// <param name="ReplacedMs">The time of the entry that has replaced it.</param>
internal readonly record struct LargeValue(long ReplacedMs, int Bytes)
{
    /// <summary>The most that one entry stores, because it is applied in memory. One key keeps no more.</summary>
    public const int MaxBytes = 64 << 20;

    private const byte Prefix = (byte)'w';

    public static byte[] KeyOf(KeyHistoryHead head, KeyHistoryItem item) =>
        [Prefix, .. head.KeyOf(item.Slot).AsSpan(1)];

    /// <summary>Lists those of a partition, without reading them. It may block on the disk.</summary>
    public static LargeValue[] AllIn(in ReadView system)
    {
        var all = new List<LargeValue>();
        for (var records = system.Scan([Prefix], [Prefix + 1], includeOverlay: false); records.MoveNext();)
            if (!records.Info.IsTombstone) all.Add(new(records.Info.Revision.Timestamp.WallMs, records.ValueBytes));
        return [.. all];
    }

    /// <summary>
    /// Stores the value of a head's last change, and drops the oldest ones beyond the limit of a key.
    /// </summary>
    public static void Keep(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head, byte[] value)
    {
        head.Items[^1] = head.Items[^1] with { Large = new(entry.Revision.Timestamp.WallMs, value.Length) };
        KeyHistoryState.Put(store, entry, KeyOf(head, head.Items[^1]), value);
        for (var at = 0; head.LargeBytes > MaxBytes; at++) Drop(store, entry, head, at);
    }

    /// <summary>Drops the large value of the change at a position, if it has one.</summary>
    public static void Drop(IRecordWriter store, in CommittedEntry entry, KeyHistoryHead head, int position)
    {
        if (head.Items[position].Large is null) return;
        KeyHistoryState.Put(store, entry, KeyOf(head, head.Items[position]), []);
        head.Items[position] = head.Items[position] with { Large = null };
    }
}
