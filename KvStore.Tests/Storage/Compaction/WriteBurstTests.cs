using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>Level 0 collects more tables only while no client reads, flushes follow each other, and the disk has space.</summary>
internal sealed class WriteBurstTests
{
    private const int BurstTables = 16;
    private const long Second = 1_000_000_000;

    [Test]
    public void An_import_is_compacted_less_and_loses_nothing([Range(1, 3)] int seed)
    {
        CompactedBytes(BurstTables).ShouldBeLessThan(CompactedBytes(0) * 2 / 3);

        long CompactedBytes(int burstTables)
        {
            using var load = new Load(burstTables, (ulong)seed);
            for (var flush = 0; flush < 60; flush++)
            {
                load.WriteUntilFlush();
                load.Level0.ShouldBeLessThanOrEqualTo(BurstTables);
            }

            load.Pause();
            load.CheckAll();
            return load.Sim.Engine.ReadStatistics().CompactedBytes;
        }
    }

    [Test]
    public void The_collected_tables_slow_no_write_and_are_merged_after_a_pause()
    {
        using var load = new Load(BurstTables);
        for (var flush = 0; flush < 12; flush++) load.WriteUntilFlush();
        (load.Level0, load.Sim.Engine.Pressure).ShouldBe((12, WritePressure.None));
        load.Pause();
        (load.Level0, load.Sim.Engine.ReadStatistics().Compactions > 0).ShouldBe((0, true));
    }

    [Test]
    public void Reads_end_a_burst_and_prevent_the_next_one([Values] bool scans)
    {
        using var load = new Load(BurstTables);
        for (var flush = 0; flush < 8; flush++) load.WriteUntilFlush();
        for (var flush = 0; flush < 8; flush++)
        {
            for (var read = 0; read < 300; read++) _ = scans ? load.Store.Dump("x", "y") : load.Store.Get("x");
            load.Sim.Scheduler.RunUntilIdle();
            load.Level0.ShouldBeLessThan(SimEngine.SmallOptions.Level0CompactionTables);
            load.WriteUntilFlush();
        }
    }

    [Test]
    public void No_burst_begins_on_a_disk_without_space_for_it()
    {
        using var load = new Load(BurstTables);
        load.Sim.Disk.CapacityBytes = load.Sim.Disk.UsedBytes + (1 << 20);
        load.Pause();
        for (var flush = 0; flush < 8; flush++) load.WriteUntilFlush();
        load.Level0.ShouldBeLessThan(SimEngine.SmallOptions.Level0CompactionTables);
    }

    private sealed class Load : IDisposable
    {
        private readonly Dictionary<string, string> _model = [];
        private readonly Prng _random;

        public Load(int burstTables, ulong seed = 1)
        {
            _random = new Prng(seed);
            Sim = new SimEngine(seed, options: SimEngine.SmallOptions with { Level0BurstTables = burstTables, BaseLevelBytes = 128 << 10 });
            Store = Sim.Engine.CreatePartition(new PartitionId(1), []);
        }

        public SimEngine Sim { get; }

        public PartitionStore Store { get; }

        public int Level0 => Sim.Engine.ReadStatistics().Levels[0].Tables;

        public void WriteUntilFlush()
        {
            for (var flushes = Sim.Engine.ReadStatistics().Flushes; Sim.Engine.ReadStatistics().Flushes == flushes;)
            {
                var key = $"key{_random.Next(20_000)}";
                Store.Put(Store.Applied.Index.Value + 1, key, _model[key] = Convert.ToHexString(Records.Value(_random, 100)));
                Sim.Scheduler.RunUntilIdle();
            }
        }

        public void Pause()
        {
            Sim.Scheduler.Advance(4 * Second);
            Sim.Scheduler.RunUntilIdle();
        }

        public void CheckAll() => _model.ShouldAllBe(record => Store.Get(record.Key, false) == record.Value);

        public void Dispose() => Sim.Dispose();
    }
}
