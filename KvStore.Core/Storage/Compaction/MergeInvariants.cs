using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>Asserts that a merge keeps its keys in order, and loses no record that a read may need.</summary>
/// <param name="version">The version that the plan is based on.</param>
internal sealed class MergeInvariants(CompactionPlan plan, TableVersion version)
{
    private static readonly Comparer<byte[]> s_keyOrder =
        Comparer<byte[]>.Create((one, other) => one.AsSpan().SequenceCompareTo(other));

    private readonly KeyOrder _order = new();

    /// <summary>The tables below the target level that the merge has not passed yet, by their first keys.</summary>
    private Queue<TableInfo>? _below;
    private long _kept;
    private long _dropped;

    public void OnKept(ReadOnlySpan<byte> key)
    {
        Advance(key);
        _kept++;
    }

    /// <param name="partition">Null if this node no longer has the key's partition.</param>
    public void OnDropped(ReadOnlySpan<byte> key, LogIndex index, in RecordInfo info, PartitionRecord? partition)
    {
        Advance(key);
        _dropped++;
        if (partition is null) return;
        Invariant.Check(partition.Id == StorageKey.PartitionOf(key), "a record's own partition decides its fate");
        if (partition.Generation != StorageKey.GenerationOf(key)) return;
        Invariant.Check(info.IsDead(partition.Applied.TimeMs), "no live record is dropped");
        if (StorageKey.HasEnded(key, info, partition.Applied.TimeMs)) return;
        Invariant.Check(index <= partition.GcHorizon, "no tombstone is dropped above the GC horizon");
        Invariant.Check(!IsAboveTable(key), "no tombstone is dropped above older data");
    }

    /// <param name="shadowed">How many records the merge has skipped for newer ones of their keys.</param>
    public void CheckRead(long shadowed)
    {
        CheckInput(_order.Last.SequenceCompareTo(plan.Largest) <= 0, "a merge ends within the range of its inputs");

        // Of a corrupt table, the merge reads only the live generations.
        var all = plan.Inputs.Sum(table => table.Info.Records);
        var intact = plan.Inputs.Where(table => !table.IsCorrupt).Sum(table => table.Info.Records);
        var read = _kept + _dropped + shadowed;
        CheckInput(read >= intact && read <= all, "each input record is kept, dropped or shadowed");
    }

    public void CheckWritten(IEnumerable<TableInfo> outputs) =>
        Invariant.Check(outputs.Sum(table => table.Records) == _kept, "the outputs have each kept record");

    private static bool MatchesManifest(TableFile table)
    {
        var order = new KeyOrder();
        long records = 0;
        using var cursor = new TableCursor(table.Reader, BlockAccess.Direct);
        for (cursor.Seek([]); cursor.IsValid; cursor.Next())
        {
            if (!order.TryAdvance(cursor.Key) || !table.Info.Covers(cursor.Key)) return false;
            records++;
        }

        return records == table.Info.Records;
    }

    private void Advance(ReadOnlySpan<byte> key)
    {
        if (_order.Last.IsEmpty)
            CheckInput(key.SequenceCompareTo(plan.Smallest) >= 0, "a merge begins within the range of its inputs");
        CheckInput(_order.TryAdvance(key), "the keys of a merge strictly ascend");
    }

    private void CheckInput(bool holds, string invariant)
    {
        if (!holds) Fail(invariant);
    }

    /// <summary>
    /// A table can be wrong despite its checksums, as when it comes from another node. An assertion would then stop
    /// the node after each start. So this first looks for such an input, which other replicas can replace.
    /// </summary>
    /// <exception cref="CorruptionException">An input is at fault.</exception>
    private void Fail(string invariant)
    {
        if (plan.Inputs.FirstOrDefault(table => !MatchesManifest(table)) is { } wrong)
        {
            wrong.Mismatch = new CorruptionException(wrong.Path, 0, "its keys are unsorted, or not the manifest's");
            throw wrong.Mismatch;
        }

        Invariant.Fail(invariant);
    }

    /// <summary>This sweeps the tables, so that it shares no mistake with the job's binary search.</summary>
    private bool IsAboveTable(ReadOnlySpan<byte> key)
    {
        _below ??= new Queue<TableInfo>(Enumerable.Range(0, TableVersion.LevelCount).Skip(plan.TargetLevel + 1)
            .SelectMany(level => version.Overlapping(level, plan.Smallest, plan.Largest))
            .Select(table => table.Info).OrderBy(table => table.Smallest, s_keyOrder));
        while (_below.TryPeek(out var first) && key.SequenceCompareTo(first.Largest) > 0) _below.Dequeue();
        return _below.TryPeek(out var next) && next.Covers(key);
    }
}
