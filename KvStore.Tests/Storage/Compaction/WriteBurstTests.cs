using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>Level 0 collects more tables only while no client reads, flushes follow each other, and the disk has space.</summary>
internal sealed class WriteBurstTests
{
    private const int BurstTables = 16;
    private const long Second = 1_000_000_000;

    private static readonly Lazy<int> s_stepsOfMerge = new(CountStepsOfMerge);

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

    /// <summary>The later steps lie in the merge of the collected tables, and in the deletion of its inputs.</summary>
    [Test]
    public void A_power_cut_in_a_burst_or_in_its_merge_loses_nothing_and_leaves_no_backlog([Range(0, 11)] int twelfths)
    {
        using var load = new Load(BurstTables);
        for (var flush = 0; flush < 12; flush++) load.WriteUntilFlush();
        var durable = load.Store.Durable.Index;
        load.Sim.Disk.PowerCutAtStep = load.Sim.Disk.Steps + 1 + (s_stepsOfMerge.Value * twelfths / 12);
        Should.Throw<PowerCutException>(load.Pause);

        load.Restart();
        load.Store.Applied.Index.ShouldBeGreaterThanOrEqualTo(durable);
        load.Replay();
        load.CheckAll();
        load.Pause();
        load.Level0.ShouldBeLessThan(SimEngine.SmallOptions.Level0CompactionTables);
        load.Sim.Engine.Pressure.ShouldBe(WritePressure.None);
        load.CheckAll();
    }

    private static int CountStepsOfMerge()
    {
        using var load = new Load(BurstTables);
        for (var flush = 0; flush < 12; flush++) load.WriteUntilFlush();
        var before = load.Sim.Disk.Steps;
        load.Pause();
        return (int)(load.Sim.Disk.Steps - before);
    }

    private sealed class Load : IDisposable
    {
        private readonly List<(string Key, string Value)> _log = [];
        private readonly Prng _random;
        private readonly StorageOptions _options;

        public Load(int burstTables, ulong seed = 1)
        {
            _random = new Prng(seed);
            _options = SimEngine.SmallOptions with { Level0BurstTables = burstTables, BaseLevelBytes = 128 << 10 };
            Sim = new SimEngine(seed, options: _options);
            Store = Sim.Engine.CreatePartition(new PartitionId(1), []);
        }

        public SimEngine Sim { get; private set; }

        public PartitionStore Store { get; private set; }

        public int Level0 => Sim.Engine.ReadStatistics().Levels[0].Tables;

        public void WriteUntilFlush()
        {
            for (var flushes = Sim.Engine.ReadStatistics().Flushes; Sim.Engine.ReadStatistics().Flushes == flushes;)
            {
                _log.Add(($"key{_random.Next(20_000)}", Convert.ToHexString(Records.Value(_random, 100))));
                Replay();
                Sim.Scheduler.RunUntilIdle();
            }
        }

        public void Replay()
        {
            for (var applied = (int)Store.Applied.Index.Value; applied < _log.Count; applied++)
                Store.Put((ulong)applied + 1, _log[applied].Key, _log[applied].Value);
        }

        public void Restart()
        {
            var disk = Sim.Disk.Crash();
            Sim.Abandon();
            Sim = new SimEngine(_random.NextUInt64(), disk, _options);
            Store = Sim.Engine.Find(Store.Id).ShouldNotBeNull();
        }

        public void Pause()
        {
            Sim.Scheduler.Advance(4 * Second);
            Sim.Scheduler.RunUntilIdle();
        }

        public void CheckAll() => Enumerable.Reverse(_log).DistinctBy(entry => entry.Key).ToList()
            .ForEach(entry => Store.Get(entry.Key, false).ShouldBe(entry.Value));

        public void Dispose() => Sim.Dispose();
    }
}
