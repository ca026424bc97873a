using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Table;
using KvStore.Protocol.Messages;
using Version = KvStore.Core.Primitives.Version;

namespace KvStore.Core.Conversion;

/// <summary>
/// The state machine of format 0 for one partition: the tables of one node, and in memory what later entries have changed. Every method may throw
/// <see cref="CorruptionException"/> or <see cref="DiskException"/> for a table.
/// </summary>
internal sealed class Format0State : IDisposable
{
    private readonly SortedDictionary<byte[], (RecordInfo Info, byte[] Value)> _changed =
        new(Comparer<byte[]>.Create((a, b) => a.AsSpan().SequenceCompareTo(b)));
    private readonly List<TableFile> _files = [];
    private readonly byte[] _prefix;
    private readonly BoundedCursor _tables;

    public Format0State(IFileSystem fs, Format0Node node, PartitionId partition, BlockCache cache)
    {
        var record = node.Manifest.Partitions[partition];
        Applied = record.Applied;
        _prefix = StorageKey.Prefix(partition, record.Generation, StorageKey.UserSpace);
        var end = StorageKey.Prefix(partition, record.Generation, StorageKey.SystemSpace);
        var runs = new List<RecordCursor>();

        // Each table of level 0 is a sorted run of its own. Each deeper level is one run.
        foreach (var run in node.Manifest.Tables.Values.Where(entry => entry.Table.Overlaps(_prefix, end))
            .GroupBy(entry => (entry.Level, entry.Level == 0 ? entry.Table.FileNumber : 0), entry => entry.Table))
        {
            TableFile[] files =
            [
                .. run.OrderBy(table => table.Smallest, _changed.Comparer)
                    .Select(table => new TableFile(fs, node.StoreDirectory, table, cache, node.Manifest.NextGeneration, onUnwanted: _ => { })),
            ];
            _files.AddRange(files);
            runs.Add(new LevelCursor(files, BlockAccess.Cached));
        }

        _tables = new BoundedCursor(new MergeCursor(runs), end);
    }

    /// <summary>Takes a record. Its spans are valid only during the call.</summary>
    public delegate void RecordVisitor(SnapshotRecord record);

    public AppliedState Applied { get; private set; }

    /// <summary>Applies the next entry: all of its operations, or none if a condition does not hold at its log time.</summary>
    public void Apply(Version version, Format0Entry entry)
    {
        Applied = new AppliedState(version.Index, version.Term, Math.Max(Applied.LogTime, entry.Timestamp.Ticks));
        if (!entry.Operations.All(operation => operation.Condition == Format0Condition.None || operation.Holds(LiveRevisionOf(operation.Key)))) return;
        foreach (var operation in entry.Operations)
            _changed[operation.Key] = (new RecordInfo(new Revision(version, entry.Timestamp), operation.ExpiresAtMs, operation.IsDelete), operation.Value);
    }

    /// <summary>Visits the records in key order, except those that are deleted or have expired by log time. No clock of this host decides anything.</summary>
    public void Visit(RecordVisitor visit)
    {
        _tables.Seek(_prefix);
        foreach (var (key, (info, value)) in _changed)
        {
            for (; _tables.IsValid && StorageKey.UserKeyOf(_tables.Key).SequenceCompareTo(key) is <= 0 and var order; _tables.Next())
                if (order < 0) VisitStored(visit);
            VisitIfLive(key, info, value, visit);
        }

        for (; _tables.IsValid; _tables.Next()) VisitStored(visit);
    }

    public void Dispose()
    {
        _tables.Dispose();
        foreach (var file in _files) file.ReaderIfOpen?.Dispose();
    }

    private void VisitStored(RecordVisitor visit) => VisitIfLive(StorageKey.UserKeyOf(_tables.Key), _tables.Info, _tables.Value, visit);

    private void VisitIfLive(ReadOnlySpan<byte> key, in RecordInfo info, ReadOnlySpan<byte> value, RecordVisitor visit)
    {
        if (info.IsDead(Applied.TimeMs)) return;
        visit(new SnapshotRecord { Key = key, Value = value, WrittenAtMs = (ulong)info.Revision.Timestamp.WallMs, ExpiresAtMs = (ulong)info.ExpiresAtMs });
    }

    private Revision? LiveRevisionOf(byte[] key)
    {
        if (_changed.TryGetValue(key, out var changed)) return changed.Info.IsDead(Applied.TimeMs) ? null : changed.Info.Revision;
        _tables.Seek([.. _prefix, .. key]);
        return _tables.IsValid && StorageKey.UserKeyOf(_tables.Key).SequenceEqual(key) && !_tables.Info.IsDead(Applied.TimeMs) ? _tables.Info.Revision : null;
    }
}
