using System.Buffers;
using KvStore.Core.Io;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>Corruption in a table is repaired: lost records are copied from a healthy store, and the rest is rewritten.</summary>
internal sealed class CorruptTablesTests
{
    private static readonly PartitionId[] Ids = [new(1), new(2), new(3)];

    /// <summary>Three partitions in one table.</summary>
    [TestCase(0, TestName = "A bit that changes anywhere in the newest table")]
    [TestCase(1, TestName = "A bit that changes anywhere in a table below")]
    [Slow]
    public void A_bit_that_changes(int merges)
    {
        var (disk, path) = Stored(merges);
        var length = disk.Content(path).Length;
        var replaced = new List<int>();
        for (var at = 0; at < length; at += at < length - 300 ? 997 : 7)
        {
            var corrupt = disk.Clone();
            corrupt.FlipBit(path, at, at % 8);
            replaced.Add(Heal(corrupt, disk, $"byte {at} of {length}"));
        }

        replaced.ShouldContain(0, "filter and properties are written again from the records");
        replaced.Count(count => count == 1).ShouldBeGreaterThan(replaced.Count / 2, "other partitions in the table keep their records");
    }

    /// <summary>The filter only saves reads.</summary>
    [Test]
    public void Records_are_found_without_the_filter_until_it_is_written_again()
    {
        var (disk, path) = Stored(merges: 0);
        disk.FlipBit(path, (int)TableFooter.Read(disk.Content(path).AsSpan()[^TableFormat.FooterBytes..]).Filter.Offset, 3);
        using var sim = new SimEngine(1, disk);
        foreach (var id in Ids)
        {
            sim.Engine.Find(id)!.Get("key7").ShouldNotBeNull();
            sim.Engine.Find(id)!.Get("absent").ShouldBeNull();
        }

        sim.Engine.ReadStatistics().CorruptTables.ShouldBe(1);
        sim.Scheduler.RunUntilIdle();
        CheckFiles(sim, path);
    }

    [Test]
    public void A_table_that_is_deleted_under_a_running_store_is_written_again()
    {
        var (disk, path) = Stored(merges: 0);
        using var sound = new SimEngine(1, disk.Clone());
        using var sim = new SimEngine(1, disk);
        Read(sim);
        disk.Delete(path);
        HealRunning(sim, sound).ShouldBe(0, "the file is still open");
        CheckFiles(sim, "");
    }

    [Test]
    public void A_table_that_is_deleted_before_the_start_is_replaced()
    {
        var (disk, path) = Stored(merges: 1);
        var corrupt = disk.Clone();
        corrupt.Delete(path);
        Heal(corrupt, disk, path).ShouldBe(Ids.Length);
    }

    /// <summary>Until all three are replaced, the table with the old records is still there.</summary>
    [Test]
    public void A_replaced_partition_no_longer_suffers_from_the_corruption_of_its_neighbours()
    {
        var (disk, path) = Stored(merges: 0);
        using var sound = new SimEngine(1, disk.Clone());
        disk.Delete(path);
        using var sim = new SimEngine(1, disk);
        Replace(sim, sound, Ids[1]);
        sim.Scheduler.RunUntilIdle();
        sim.Engine.Find(Ids[1])!.Dump().ShouldBe(sound.Engine.Find(Ids[1])!.Dump());
        sim.Engine.Find(Ids[1])!.Get("absent").ShouldBeNull();
        Should.Throw<CorruptionException>(() => sim.Engine.Find(Ids[0])!.Dump());
        sim.Engine.ReadStatistics().CorruptTables.ShouldBe(1);
    }

    /// <returns>How many partitions had to be copied.</returns>
    private static int Heal(SimDisk corrupt, SimDisk whole, string what)
    {
        using var sound = new SimEngine(1, whole.Clone());
        using var sim = new SimEngine(1, corrupt);
        var replaced = HealRunning(sim, sound);
        CheckFiles(sim, what);
        return replaced;
    }

    private static int HealRunning(SimEngine sim, SimEngine sound)
    {
        var replaced = 0;
        for (var round = 0; round < 5; round++)
        {
            Read(sim);
            sim.Scheduler.RunUntilIdle();
            foreach (var id in Ids.Where(id => sim.Engine.Find(id)!.Corruption is not null))
            {
                Replace(sim, sound, id);
                replaced++;
            }

            sim.Scheduler.RunUntilIdle();
        }

        foreach (var id in Ids) sim.Engine.Find(id)!.Dump().ShouldBe(sound.Engine.Find(id)!.Dump());
        return replaced;
    }

    private static void CheckFiles(SimEngine sim, string what)
    {
        sim.Engine.ReadStatistics().CorruptTables.ShouldBe(0, what);
        sim.Listener.Failures.ShouldBeEmpty();
        StorageInspection.Verify(sim.Disk, SimEngine.Directory, problem => throw new AssertionException($"{what}: {problem}")).ShouldBe(0);
    }

    /// <summary>Reads everything, as the scrub does.</summary>
    private static void Read(SimEngine sim)
    {
        foreach (var id in Ids)
        {
            var store = sim.Engine.Find(id)!;
            try
            {
                using var records = store.PinRecords();
                for (; !records.IsAtEnd; records.Next()) _ = records.Value;
                while (records.CheckTable() > 0)
                {
                }
            }
            catch (CorruptionException corruption)
            {
                store.Report(corruption);
            }
        }
    }

    private static void Replace(SimEngine sim, SimEngine sound, PartitionId id)
    {
        using var export = sound.Engine.Find(id)!.BeginExport();
        var ingest = sim.Engine.Find(id)!.BeginIngest(export.State, export.Configuration);
        for (var more = true; more;)
        {
            var chunk = new ArrayBufferWriter<byte>();
            more = export.Read(chunk, 4_000);
            ingest.Write(chunk.WrittenSpan);
        }

        ingest.Install();
    }

    /// <summary>A closed store with its only table.</summary>
    private static (SimDisk Disk, string Path) Stored(int merges)
    {
        using var sim = new SimEngine(1, options: SimEngine.SmallOptions with { MemTableBytes = 8 << 20, TableBytes = 8 << 20, TableRecords = 10_000 });
        foreach (var id in Ids) sim.Engine.CreatePartition(id, "c"u8);
        var random = new Prng(1);
        for (var round = 0; round <= merges * SimEngine.SmallOptions.Level0CompactionTables; round++)
        {
            foreach (var id in Ids)
            {
                var store = sim.Engine.Find(id)!;
                for (var i = 0; i < 60; i++)
                {
                    var index = store.Applied.Index.Next;
                    store.Put(index, Records.Key($"key{i}"), Records.Value(random, 700), Records.Info(index.Value));
                    store.Publish(Records.State(index.Value));
                }
            }

            sim.Engine.FlushAll();
            if (round < merges * SimEngine.SmallOptions.Level0CompactionTables) sim.Scheduler.RunUntilIdle();
        }

        sim.Scheduler.RunUntilIdle();
        return (sim.Disk, $"{SimEngine.Directory}/{sim.Disk.List(SimEngine.Directory).First(name => name.EndsWith(".sst", StringComparison.Ordinal))}");
    }
}
