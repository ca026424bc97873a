using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>A staged entry has the effect of any other entry once it is published, and none before. <see cref="SimEngine"/> checks for leaks.</summary>
internal sealed class StagedEntryTests
{
    private SimEngine _sim = null!;
    private PartitionStore _store = null!;

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1);
        _store = _sim.Engine.CreatePartition(new PartitionId(1), []);
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    [Test]
    public void Readers_see_it_only_after_it_is_published([Values] bool isFlushedMeanwhile)
    {
        _store.Put(1, "a", "old");
        _store.Put(2, "b", "old");
        var staged = Stage(3, ("a", null), ("c", "new"));
        if (isFlushedMeanwhile) Flush();

        _store.Adopt(staged);
        Values().ShouldBe(["old", "old", null]);
        _store.Publish(Records.State(3));

        Values().ShouldBe([null, "old", "new"]);
        _store.NewestPerishable.Value.ShouldBe(3UL);
    }

    [Test]
    public void A_flush_stores_the_newest_records_of_all_displaced_memtables([Values] bool isOtherFlushRunning)
    {
        _store.Put(1, "a", "1");
        _store.Put(2, "b", Convert.ToHexString(Records.Value(new Prng(1), 5_000)));
        if (isOtherFlushRunning) BeginFlush();
        _store.Put(3, "c", "3");
        Apply(4, ("a", "4"), ("b", "4"));
        Apply(5, ("b", null));
        _store.Put(6, "a", "6");

        Flush();

        _store.View.Frozen.ShouldBeEmpty();
        _sim.Engine.MemTables.Bytes.ShouldBe(0);
        Values().ShouldBe(["6", null, "3"]);
    }

    [Test]
    public void Displaced_memtables_do_not_pile_up()
    {
        for (var index = 1UL; index <= 10; index++)
        {
            Apply(index, ("a", $"{index}"));
            _sim.Scheduler.RunUntilIdle();
            _store.View.Frozen.Length.ShouldBeLessThan(4);
        }
    }

    /// <summary>Otherwise writes would be throttled for a flush that never begins.</summary>
    [Test]
    public void Displaced_memtables_count_towards_the_size_that_starts_a_flush()
    {
        var value = new string('v', (int)SimEngine.SmallOptions.MemTableBytes / 2);
        _store.Put(1, "a", value);
        Apply(2, ("b", value));

        _sim.Scheduler.RunUntilIdle();

        _store.Durable.Index.Value.ShouldBe(2UL);
    }

    [Test]
    public void Its_puts_invalidate_the_dead_ranges_that_scans_found_meanwhile()
    {
        for (var index = 1UL; index <= 500; index++) _store.Delete(index, $"k{index:d3}");
        var staged = Stage(501, ("k250", "new"));
        LiveRecords().ShouldBe(0);
        _store.DeadRanges.Find("k250"u8).ShouldNotBeNull();

        _store.Adopt(staged);
        _store.Publish(Records.State(501));

        LiveRecords().ShouldBe(1);
    }

    [Test]
    public void One_that_is_not_adopted_is_freed_by_the_next_entry_or_the_end_of_the_partition()
    {
        Stage(1, ("a", "unused"));
        _store.Publish(Records.State(1));
        _sim.Engine.Chunks.UsedBytes.ShouldBe(0);

        Stage(2, ("a", "unused"));
        _store.Close();
        Stage(2, ("a", "late"));
        _sim.Engine.Chunks.UsedBytes.ShouldBe(0);
    }

    private StagedEntry Stage(ulong index, params (string Key, string? Value)[] records) => _store.Stage(output =>
    {
        foreach (var (key, value) in records)
            output.Put(new LogIndex(index), Records.Key(key), Records.Key(value ?? ""), Records.Info(index) with { IsTombstone = value is null });
    });

    private void Apply(ulong index, params (string Key, string? Value)[] records)
    {
        _store.Adopt(Stage(index, records));
        _store.Publish(Records.State(index));
    }

    private string?[] Values() => [_store.Get("a"), _store.Get("b"), _store.Get("c")];

    private int LiveRecords()
    {
        using var scan = _store.OpenScan([], [], includeOverlay: false, nowMs: 1);
        var live = 0;
        while (scan.MoveNext()) live += scan.Info.IsTombstone ? 0 : 1;
        return live;
    }

    private void BeginFlush()
    {
        _sim.Engine.RequestFlush();
        while (_store.View.Frozen.Length == 0) _sim.Scheduler.RunOne().ShouldBeTrue();
    }

    private void Flush()
    {
        _sim.Engine.RequestFlush();
        _sim.Scheduler.RunUntilIdle();
        _store.Durable.ShouldBe(_store.Applied);
    }
}
