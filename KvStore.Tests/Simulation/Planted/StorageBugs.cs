namespace KvStore.Tests.Simulation.Planted;

/// <summary>Mistakes in the log on disk and in the tables.</summary>
internal static class StorageBugs
{
    private const string FlushWorker = "KvStore.Core/Storage/Compaction/FlushWorker.cs";
    private const string Wal = "KvStore.Core/Storage/Wal/";

    public static IReadOnlyList<PlantedBug> All { get; } =
    [
        new("wal-not-synced", "durable means synced",
            new PlantedEdit(
                Wal + "SegmentWriter.cs", "file.DataSync();\n        End = batch.Offset + batch.PaddedLength;", "End = batch.Offset + batch.PaddedLength;")),
        new("recovery-drops-tail", "what is behind the last mark may have been acknowledged, and is kept",
            new PlantedEdit(Wal + "LogRecovery.cs", "replay.ReplayDurable()", "replay.ReplayDurable().GetRange(0, 0)"))
        {
            Story = "WalCrashTests",
        },
        new("cut-damaged-wal", "a log that is corrupt before its tail is not cut",
            new PlantedEdit(
                Wal + "LogScan.cs",
                "if (KnownDurable >= Next) SetCorruption(segment.File, offset, Next, \"a batch is missing or its checksum is wrong\");", ""))
        {
            Story = "WalCorruptionTests",
        },
        new("recycle-last-vote", "a segment goes when later ones hold newer votes",
            new PlantedEdit(
                Wal + "DurableGroupStates.cs", "RecordPayload.HardState(payload)", "RecordPayload.HardState(payload) with { Vote = 0 }")),
        new("skip-needed-entry", "a start skips a segment only if its entries are in tables",
            new PlantedEdit(Wal + "SkippedSegments.cs", "group.LastIndex <= applied(group.Partition)", "applied(group.Partition) > LogIndex.Zero"))
        {
            Story = "WalSkippingTests",
        },
        new("skip-detached-write", "a start skips no segment with a detached write that is not released",
            new PlantedEdit(Wal + "SkippedSegments.cs", "first.Header.Number <= segments[^1].Header.OldestWithDetached", "true"))
        {
            Story = "WalSkippingTests",
        },
        new("recycle-needed-entry", "a segment goes when its entries are in tables",
            new PlantedEdit(
                Wal + "Retention.cs", "isNeeded |= !isApplied || use.LastDetached > Lsn.Zero || isWanted;", ""))
        {
            Story = "WriteAheadLogTests",
        },
        new("flush-overstates", "the manifest says what the tables hold",
            new PlantedEdit(
                FlushWorker, "edit.Partitions.Add(new PartitionRecord(part.Store.Id, part.Generation, part.State, part.GcHorizon, configuration));",
                "edit.Partitions.Add(new PartitionRecord(part.Store.Id, part.Generation, part.Store.Applied, part.GcHorizon, configuration));"))
        {
            Story = "EngineModelTests",
        },
        new("reader-skips-frozen", "a reader looks at memtables on their way into tables",
            new PlantedEdit("KvStore.Core/Storage/ReadContext.cs", "if (record == null) record = FindInFrozen(view.Frozen, key);", ""))
        {
            Story = "EngineModelTests",
        },
        new("keys-before-index", "a read at an index finds everything through it",
            new PlantedEdit(
                "KvStore.Core/Storage/ReadContext.cs", "if (record == null) record = view.Active.Find(key, _state.Index, _space);",
                "if (record == null) record = view.Active.Find(key, _state.Index, _space); _state = view.Active.Published.Get();"))
        {
            Story = "EngineStressTests",
        },
        // An insert moves few keys, within a microsecond. Here it waits between them, so that readers come in time.
        new("slots-before-keys", "a memtable that grows shows all keys at any time",
            new PlantedEdit(
                "KvStore.Core/Storage/MemTable/HashedKeys.cs", "*SlotOf(table, (slot & ~AddressMask) | key->Hash, MemKey.Bytes(key), out _) = slot;",
                "places.Fill(low); Thread.SpinWait(100); *SlotOf(table, (slot & ~AddressMask) | key->Hash, MemKey.Bytes(key), out _) = slot;"))
        {
            Story = "EngineStressTests",
        },
        // Here the filter waits a millisecond before it gets the prefixes, so that other readers come in time.
        new("filter-published-late", "a memtable's filter has a key's prefixes before it counts the key as covered",
            new PlantedEdit(
                "KvStore.Core/Storage/MemTable/PrefixFilter.cs", "TryAdd(words, last, after)",
                "Interlocked.Exchange(ref _covered, last->Number) >= 0 && !Thread.CurrentThread.Join(1) && TryAdd(words, last, after)"))
        {
            Story = "Concurrent_listings_find_each_new_directory",
        },
        new("index-empty-after-restart", "the prefix index covers a partition only after it has read its tables",
            new PlantedEdit(
                "KvStore.Core/Storage/Prefixes/PrefixIndex.cs", "column.Add(records.Key);",
                "column.Add(records.Cursor.Index > store.Durable.Index ? records.Key : []);"))
        {
            Story = "After_a_restart_it_excludes_nothing_until_it_has_read_the_tables",
        },
        new("move-past-older-table", "a table moves only below tables with which it shares no key",
            new PlantedEdit(
                "KvStore.Core/Storage/Compaction/CompactionPicker.cs", "level0[(at + 1)..]", "level0[..0]"))
        {
            Story = "TableMoveTests",
        },
        new("dead-data-counts-records", "dead data is weighed by its bytes",
            new PlantedEdit("KvStore.Core/Storage/Table/RecordAtOffset.cs", "offset < value.Offset + value.Length", "false"))
        {
            Story = "Space_follows_live_bytes_and_not_records",
        },
        new("tombstone-dropped-early", "a tombstone goes when no replica needs it any more",
            new PlantedEdit(
                "KvStore.Core/Storage/Compaction/CompactionJob.cs", "return info.IsGone(index, _record.GcHorizon, _record.Applied.TimeMs) && !MayBeBelow(key);",
                "return info.IsTombstone;"))
        {
            Story = "EngineModelTests",
        },
        new("damage-unnoticed", "corruption that no client reads is found, and the replica is repaired",
            new PlantedEdit("KvStore.Core/Storage/Compaction/CorruptTables.cs",
                "find(partition.Id)?.NoteCorruption(partition.Generation, table.Path, corruption);", ""))
        {
            Story = "CorruptTablesTests",
        },
        new("snapshot-keeps-memtables", "a snapshot takes the place of everything that was applied",
            new PlantedEdit(
                "KvStore.Core/Storage/PartitionStore.cs", "new View(record.Generation, record.GcHorizon, _view.Overlays, active, [], tables)",
                "new View(record.Generation, record.GcHorizon, _view.Overlays, active, [_view.Active, .. _view.Frozen], tables)"))
        {
            Story = "Storage.SnapshotTests",
        },
    ];
}
