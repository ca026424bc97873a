using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage.Iteration;
using KvStore.Core.Storage.Table;

namespace KvStore.Core.Storage.Compaction;

/// <summary>How many bytes of the tables are dead.</summary>
/// <param name="DeadShare">From 0 to 1, by the cluster's clock.</param>
/// <param name="ReclaimableShare">The same by the flushed log times, which are all that compaction may trust.</param>
internal sealed record SpaceEstimate(long TableBytes, double DeadShare, double ReclaimableShare);

/// <summary>
/// Estimates the dead space. It takes bytes from all over the tables, and checks whether their records are still live.
/// So its cost does not grow with the store (docs/decisions/051-space-follows-live-bytes.md).
/// </summary>
internal sealed class SpaceSampler(TableTree tree)
{
    public const int Samples = 128;

    private const double GoldenRatio = 1.618033988749895;

    private readonly Lock _lock = new();
    private volatile Pass? _pass;

    /// <summary>Null until the first pass has ended. Any thread.</summary>
    public SpaceEstimate? Estimate { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Begins a pass, unless it would find the same as the last one. Any thread.</summary>
    /// <param name="clockMs">The cluster time.</param>
    public void Request(long clockMs)
    {
        if (_pass is { IsRunning: true }) return;
        if (_pass is not { MayChange: false } last || last.Tables != tree.Current) _pass = new Pass(tree.Current, clockMs);
    }

    /// <summary>Begins the last pass again, because a compaction has outdated it.</summary>
    public void Repeat()
    {
        if (_pass is { } last) _pass = new Pass(tree.Current, last.ClockMs);
    }

    /// <summary>Reads one sample, between compaction steps. False if none is left.</summary>
    public bool Step()
    {
        lock (_lock)
        {
            if (_pass is not { IsRunning: true } pass) return false;
            var version = tree.PinCurrent();
            try
            {
                Step(pass, version);
            }
            finally
            {
                version.Release();
            }

            return true;
        }
    }

    private static bool IsShadowed(TableVersion version, byte[] key, LogIndex index)
    {
        var sources = new List<RecordCursor>();
        version.AddCursors(sources, key, key, BlockAccess.Direct);
        using var newest = new MergeCursor(sources);
        newest.Seek(key);
        return newest.IsValid && newest.Key.SequenceEqual(key) && newest.Index > index;
    }

    /// <summary>Returns the part of a key's newest record that a <see cref="CompactionJob"/> would drop.</summary>
    private static double DeadPartOf(byte[] key, in StoredRecord record, LogIndex gcHorizon, long nowMs)
    {
        if (StorageKey.HasEnded(key, record.Info, nowMs) || record.Info.IsGone(record.Index, gcHorizon, nowMs)) return 1;
        return record.Info.IsDead(nowMs) ? (double)record.ValueBytes / (key.Length + record.ValueAt + record.ValueBytes) : 0;
    }

    private void Step(Pass pass, TableVersion version)
    {
        // Even distances could hit the same place in each partition.
        var tableBytes = version.Tables.Sum(table => table.Info.Bytes);
        var offset = (long)((pass.Taken + (pass.Taken * GoldenRatio % 1)) / Samples * tableBytes);
        foreach (var table in version.Tables)
        {
            if (offset >= 0 && offset < table.Info.Bytes) Sample(pass, version, table, offset);
            offset -= table.Info.Bytes;
        }

        if (++pass.Taken < Samples && tableBytes > 0) return;
        Estimate = new SpaceEstimate(tableBytes, pass.Dead / Samples, pass.Reclaimable / Samples);
        pass.IsRunning = false;
    }

    private void Sample(Pass pass, TableVersion version, TableFile table, long offset)
    {
        try
        {
            var (key, record) = RecordAtOffset.Read(table.Reader, offset);
            var partition = tree.FindPartition(StorageKey.PartitionOf(key));
            if (partition is null || partition.Generation != StorageKey.GenerationOf(key) || IsShadowed(version, key, record.Index))
            {
                pass.Dead++;
                pass.Reclaimable++;
                return;
            }

            var logMs = partition.Applied.TimeMs;
            pass.Dead += DeadPartOf(key, record, partition.GcHorizon, Math.Max(logMs, pass.ClockMs));
            pass.Reclaimable += DeadPartOf(key, record, partition.GcHorizon, logMs);
            pass.MayChange |= record.Info.IsPerishable;
        }
        catch (Exception e) when (e is CorruptionException or DiskException or FormatException)
        {
            // The sample counts as live. Reads and scrubs report corruption, and know whose records it affects.
            pass.MayChange = true;
        }
    }

    /// <param name="Tables">The version at its start, without a reference.</param>
    private sealed record Pass(TableVersion Tables, long ClockMs)
    {
        public volatile bool IsRunning = true;
        public int Taken;
        public double Dead;
        public double Reclaimable;

        /// <summary>Whether the same tables may give another result later.</summary>
        public bool MayChange;
    }
}
