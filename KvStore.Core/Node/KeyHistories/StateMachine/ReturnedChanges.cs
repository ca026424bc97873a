using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.KeyHistories.StateMachine;

/// <summary>Finds the changes that return a key to a record that its history has, as a rollback does.</summary>
internal static class ReturnedChanges
{
    /// <summary>Returns their size. It reads all changes of a partition, and may block on the disk.</summary>
    public static long BytesIn(in ReadView system)
    {
        var (bytes, keys) = (0L, KeyHistoryHead.ItemKeys);
        var ofHead = new List<Item>();
        var converted = ConvertedIn(system);
        byte[] headId = [];
        for (var records = system.Scan(keys.Start.Span, keys.End.Span, includeOverlay: false); records.MoveNext();)
        {
            if (records.Info.IsTombstone) continue;
            if (!records.Key[..^sizeof(ushort)].SequenceEqual(headId))
            {
                bytes += BytesOf(ofHead);
                ofHead.Clear();
                headId = records.Key[..^sizeof(ushort)].ToArray();
            }

            if (KeyHistoryHead.IsManualItem(records.Key) && !converted.Contains(headId)) continue;
            var reader = new WireReader(records.Value);
            var change = RecordedChange.DecodeStored(ref reader, out var value, out var hasValue);
            ulong? hash = hasValue ? StableHash.Of(value, (long)(change.ExpiresAtMs ?? 0)) : null;
            ofHead.Add(new Item(change.Revision.Index, hash, KeyHistoryHead.BytesOf(records.Value)));
        }

        return bytes + BytesOf(ofHead);
    }

    /// <summary>Returns the ids of the heads that are no longer manual, although their ids say so.</summary>
    private static HashSet<ReadOnlyMemory<byte>> ConvertedIn(in ReadView system)
    {
        var ids = new HashSet<ReadOnlyMemory<byte>>(KeyComparer.Instance);
        byte[] cursor = [];
        do cursor = HeadScan.Step(system, [], cursor, Note);
        while (cursor.Length > 0);
        return ids;

        bool Note(KeyHistoryHead head)
        {
            if (head.Form == HeadForm.Converted) ids.Add(head.KeyOf(slot: 0).AsMemory(..^sizeof(ushort)));
            return true;
        }
    }

    private static long BytesOf(List<Item> items)
    {
        if (items.Count < 3) return 0;
        var (bytes, seen, previous) = (0L, new HashSet<ulong>(), default(ulong?));
        foreach (var item in items.OrderBy(item => item.Index))
        {
            if (item.Hash is { } hash && !seen.Add(hash) && hash != previous) bytes += item.Bytes;
            previous = item.Hash;
        }

        return bytes;
    }

    /// <param name="Hash">Of the value and the expiry. Null without a value.</param>
    private readonly record struct Item(ulong Index, ulong? Hash, int Bytes);
}
