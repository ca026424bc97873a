using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>
/// Merges the tables of a plan, in steps on one thread. The newest record of each key stays. Records of dead generations are dropped. So are dead records at or
/// below their partition's GC horizon, if no deeper level has older ones. Other records that have expired by their partition's log time lose their values;
/// expired system records are dropped.
/// </summary>
/// <param name="version">The version that the plan is based on. The job owns a reference.</param>
/// <param name="tree">Knows which generations are live.</param>
internal sealed class CompactionJob(CompactionPlan plan, TableVersion version, TableSequence tables, TableTree tree) : IDisposable
{
    private readonly List<PartitionRecord> _kept = [];
    private readonly MergeInvariants _invariants = new(plan, version);
    private MergeCursor? _cursor;
    private PartitionId _partition;
    private PartitionRecord? _record;
    private bool _hasRecord;

    public CompactionPlan Plan => plan;

    /// <summary>The partitions that may have records in the new tables, as they were at the time of writing.</summary>
    public IReadOnlyList<PartitionRecord> Kept => _kept;

    /// <summary>Bytes written so far.</summary>
    public long Bytes => tables.Bytes;

    /// <summary>Reads about <paramref name="bytes"/> bytes. True if there is nothing left.</summary>
    public bool Step(long bytes)
    {
        if (_cursor is null)
        {
            // The job owns the cursor before it moves, so that the cursor is released if a table turns out to be corrupt.
            _cursor = Open();
            _cursor.Seek([]);
        }

        for (long read = 0; read < bytes; _cursor.Next())
        {
            if (!_cursor.IsValid) return true;
            var key = _cursor.Key;
            var (index, info) = (_cursor.Index, _cursor.Info);
            read += key.Length + _cursor.ValueBytes + RecordHeader.MaxBytes;
            if (IsDropped(key, index, info))
            {
                _invariants.OnDropped(key, index, info, _record);
                continue;
            }

            _invariants.OnKept(key);
            tables.Add(key, index, info, IsExpired(info) ? [] : _cursor.Value);
        }

        return false;
    }

    /// <summary>Makes the tables durable. Returns the edit that replaces the inputs by them.</summary>
    public VersionEdit Complete()
    {
        _invariants.CheckRead(_cursor!.Shadowed);
        var outputs = tables.Complete();
        _invariants.CheckWritten(outputs);
        var edit = new VersionEdit();
        foreach (var table in outputs) edit.Added.Add((plan.TargetLevel, table));
        edit.Removed.AddRange(plan.Inputs.Select(table => table.Info.FileNumber));
        return edit;
    }

    /// <summary>Deletes what was written.</summary>
    public void Abandon() => tables.Abandon();

    public void Dispose()
    {
        _cursor?.Dispose();
        tables.Dispose();
        version.Release();
    }

    private MergeCursor Open()
    {
        var sources = new List<RecordCursor>();
        Add(plan.Upper, plan.Level == 0);
        Add(plan.Lower, areOverlapping: false);
        return new MergeCursor(sources);

        void Add(TableFile[] inputs, bool areOverlapping)
        {
            if (!areOverlapping && !inputs.Any(table => table.IsCorrupt)) sources.Add(new LevelCursor(inputs, BlockAccess.Direct));
            else foreach (var table in inputs)
                sources.Add(table.IsCorrupt ? new LiveRecordCursor(table, tree.AliveIn(table)) : new LevelCursor([table], BlockAccess.Direct));
        }
    }

    private bool IsDropped(ReadOnlySpan<byte> key, LogIndex index, in RecordInfo info)
    {
        var partition = StorageKey.PartitionOf(key);
        if (!_hasRecord || partition != _partition)
        {
            _record = tree.FindPartition(partition);
            _partition = partition;
            _hasRecord = true;
            if (_record is not null) _kept.Add(_record);
        }

        if (_record is null || StorageKey.GenerationOf(key) != _record.Generation) return true;
        if (StorageKey.HasEnded(key, info, _record.Applied.TimeMs)) return true;
        return info.IsGone(index, _record.GcHorizon, _record.Applied.TimeMs) && !MayBeBelow(key);
    }

    private bool IsExpired(in RecordInfo info) => info.ExpiresAtMs != 0 && info.ExpiresAtMs <= _record!.Applied.TimeMs;

    private bool MayBeBelow(ReadOnlySpan<byte> key)
    {
        for (var level = plan.TargetLevel + 1; level < TableVersion.LevelCount; level++)
        {
            var deeper = version.Level(level);
            var at = LevelCursor.FirstEndingAtOrAfter(deeper, key);
            if (at < deeper.Length && deeper[at].Info.Covers(key)) return true;
        }

        return false;
    }
}
