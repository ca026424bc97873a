using System.IO.Hashing;
using KvStore.Core.SnapshotFiles;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Backup;

/// <summary>
/// Takes the files of a chain from the newest to the oldest, and keeps only the first record of each key. It remembers
/// the hashes of the keys that have changed, so its memory does not depend on the size of the snapshot.
/// </summary>
/// <param name="newest">The end of the newest file. A snapshot would lack the records that had expired by then.</param>
internal sealed class ChainMerge(SnapshotEnd newest)
{
    private readonly HashSet<UInt128> _changed = [];

    /// <summary>The partitions that a newer file has in full.</summary>
    private readonly HashSet<int> _replaced = [];

    /// <summary>The seed is random, so that no client can choose keys that collide.</summary>
    private readonly long _seed = Random.Shared.NextInt64();

    /// <summary>The tally of the records that were kept.</summary>
    public SnapshotTally Tally { get; private set; }

    /// <summary>Returns those records of the reader's current part that belong to the restore point.</summary>
    public ReadOnlyMemory<byte> Take(SnapshotReader reader, SnapshotEnd end)
    {
        if (_replaced.Contains(reader.Partition)) return default;
        var isIncremental = end.Partitions[reader.Partition].IsIncremental;
        var timeMs = newest.Partitions[reader.Partition].TimeMs;
        var rest = reader.Records();
        var (kept, length) = (new byte[rest.Length], 0);
        for (var before = rest; SnapshotRecord.TryTake(ref rest, out var record); before = rest)
        {
            // An expired record still hides the older ones of its key.
            var hasExpired = record.ExpiresAtMs != 0 && record.ExpiresAtMs <= timeMs;
            var hash = XxHash128.HashToUInt128(record.Key, _seed);
            var isNewest = isIncremental ? _changed.Add(hash) : !_changed.Contains(hash);
            if (!isNewest || record.IsDeletion || hasExpired) continue;
            before[..^rest.Length].CopyTo(kept.AsSpan(length));
            length += before.Length - rest.Length;
        }

        Tally += SnapshotTally.Of(kept.AsSpan(0, length));
        return kept.AsMemory(0, length);
    }

    public void EndFile(SnapshotEnd end)
    {
        for (var partition = 0; partition < end.Partitions.Count; partition++)
            if (!end.Partitions[partition].IsIncremental) _replaced.Add(partition);
    }
}
