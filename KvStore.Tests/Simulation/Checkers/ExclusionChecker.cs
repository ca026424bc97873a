using System.Runtime.CompilerServices;
using System.Text;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.MemTable;
using KvStore.Core.Storage.Table;

namespace KvStore.Tests.Simulation.Checkers;

/// <summary>Checks each exclusion of a node's prefix index against a scan of the same state, without filters.</summary>
/// <remarks>
/// It reads copies of the tables. A read through the node would change the run: it would fill the block cache, and
/// count towards the next disk fault.
/// </remarks>
/// <param name="fail">Gets each wrong exclusion.</param>
internal sealed class ExclusionChecker(SimDisk disk, Action<string> fail)
{
    /// <summary>Direct reads put nothing into it.</summary>
    private static readonly BlockCache s_noCache = new(0, poison: false);

    private readonly ConditionalWeakTable<TableFile, TableReader> _copies = [];
    private readonly Dictionary<PartitionId, Scanned> _lastScans = [];

    /// <param name="Keys">A live key for the hash of each prefix. Null if a fault has destroyed a table.</param>
    private sealed record Scanned(View View, LogIndex Applied, Dictionary<ulong, byte[]>? Keys);

    public long Checked { get; private set; }

    public void Check(PartitionId partition, View view, LogIndex applied, ulong prefixHash)
    {
        if (!_lastScans.TryGetValue(partition, out var last) || last.View != view || last.Applied != applied)
            _lastScans[partition] = last = new Scanned(view, applied, TryScan(partition, view, applied));
        if (last.Keys is null) return;
        Checked++;
        if (last.Keys.TryGetValue(prefixHash, out var key))
            fail($"the prefix index hides '{Encoding.UTF8.GetString(key)}' in partition {partition} at {applied}");
    }

    private Dictionary<ulong, byte[]>? TryScan(PartitionId partition, View view, LogIndex applied)
    {
        try
        {
            return Scan(partition, view, applied);
        }
        catch (CorruptionException)
        {
            return null;
        }
    }

    private Dictionary<ulong, byte[]> Scan(PartitionId partition, View view, LogIndex applied)
    {
        var first = StorageKey.Prefix(partition, view.Generation, StorageKey.UserSpace);
        var end = StorageKey.Prefix(partition, view.Generation, StorageKey.SystemSpace);
        using var cursor = new MergeCursor(
        [
            .. view.Frozen.Prepend(view.Active).Select(table => new MemTableCursor(table, first, default, applied)),
            .. view.Tables.Tables.Where(table => table.Info.Overlaps(first, end))
                .Select(table => new TableCursor(_copies.GetValue(table, OpenCopy), BlockAccess.Direct)),
        ]);
        var nowMs = view.Active.Published.Get().TimeMs;
        var keys = new Dictionary<ulong, byte[]>();
        for (cursor.Seek(first); cursor.IsValid && cursor.Key.StartsWith(first); cursor.Next())
        {
            if (cursor.Info.IsDead(nowMs)) continue;
            var key = StorageKey.UserKeyOf(cursor.Key).ToArray();
            for (var length = 1; length <= key.Length; length++)
                if (key[length - 1] is (byte)'/' or (byte)':') keys.TryAdd(StableHash.Of(key.AsSpan(0, length)), key);
        }

        return keys;
    }

    private TableReader OpenCopy(TableFile table)
    {
        var copy = new SimDisk(0);
        try
        {
            copy.SetContent(table.Path, disk.Content(table.Path));
        }
        catch (KeyNotFoundException)
        {
            // The reader reports the missing file as corrupt.
        }

        return TableReader.Open(copy, table.Path, table.Info, s_noCache);
    }
}
