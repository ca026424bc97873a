using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>The estimated sizes of partitions that share their tables.</summary>
internal sealed class PartitionSizeTests
{
    private const int Partitions = 20;
    private const int Large = 7;

    private readonly Prng _random = new(1);
    private SimEngine _sim = null!;

    private static StorageOptions Options => SimEngine.SmallOptions with
    {
        MemTableBytes = 64 << 20,
        BlockCacheBytes = 8 << 20,
        Level0CompactionTables = 4,
    };

    [SetUp]
    public void Open()
    {
        _sim = new SimEngine(1, options: Options);
        for (ushort id = 0; id < Partitions; id++) _sim.Engine.CreatePartition(new PartitionId(id), []);
    }

    [TearDown]
    public void Close() => _sim.Dispose();

    /// <summary>Values of 16 KiB and more lie outside the data blocks.</summary>
    [TestCase(500, 4_000)]
    [TestCase(100_000, 20)]
    public void A_large_partition_keeps_its_size_in_memory_in_a_table_and_after_a_restart(int valueBytes, int records)
    {
        for (var id = 0; id < Partitions; id++)
            Fill(id, id == Large ? records : 40, () => Records.Value(_random, id == Large ? valueBytes : 500));
        Check();
        Flush();
        Check();
        _sim.Dispose();
        _sim = new SimEngine(2, _sim.Disk, Options);
        _sim.Scheduler.RunUntilIdle();
        Check();

        void Check()
        {
            Store(Large).EstimateBytes().ShouldBeInRange(1_950_000, 2_200_000);
            var others = Enumerable.Range(0, Partitions).Except([Large]).Sum(id => Store(id).EstimateBytes());
            others.ShouldBeInRange(370_000, 420_000);
        }
    }

    [Test]
    public void Data_that_compresses_counts_as_it_is_stored()
    {
        Fill(0, 1_000, () => new byte[1_000]);
        Fill(1, 1_000, () => Records.Value(_random, 1_000));
        Flush();
        Store(0).EstimateBytes().ShouldBeLessThan(60_000);
        Store(1).EstimateBytes().ShouldBeInRange(1_000_000, 1_050_000);
    }

    [Test]
    public void Overwritten_values_in_memory_do_not_count()
    {
        for (ulong index = 1; index <= 1_000; index++) Store(0).Put(index, "hot", new string('x', 1_000));
        Store(0).EstimateBytes().ShouldBeInRange(1_000, 1_100);
    }

    [Test]
    public void A_new_replica_does_not_inherit_the_size_of_a_dropped_one()
    {
        foreach (var id in (int[])[0, 1, 2]) Fill(id, 100, () => Records.Value(_random, 1_000));
        Flush();
        _sim.Engine.DropPartition(new PartitionId(1));
        _sim.Engine.CreatePartition(new PartitionId(1), []).EstimateBytes().ShouldBe(0);
    }

    [Test]
    public void A_table_is_read_once_and_never_by_the_caller()
    {
        Fill(0, 1_000, () => Records.Value(_random, 1_000));
        Fill(1, 10, () => Records.Value(_random, 1_000));
        _sim.Engine.FlushAll();
        var read = _sim.Disk.BytesRead;
        Store(0).EstimateBytes().ShouldBe(Store(1).EstimateBytes(), "an unread table is split evenly");
        _sim.Disk.BytesRead.ShouldBe(read);
        _sim.Scheduler.RunUntilIdle();
        (_sim.Disk.BytesRead - read).ShouldBeInRange(1, 10_000);
        read = _sim.Disk.BytesRead;
        _sim.Engine.OnTablesChanged();
        _sim.Scheduler.RunUntilIdle();
        Store(1).EstimateBytes().ShouldBeLessThan(20_000);
        _sim.Disk.BytesRead.ShouldBe(read);
    }

    [Test]
    public void A_table_that_cannot_be_read_is_split_evenly()
    {
        Fill(0, 100, () => Records.Value(_random, 1_000));
        Fill(1, 10, () => Records.Value(_random, 1_000));
        _sim.Engine.FlushAll();
        _sim.Disk.Fault = (call, _, _) => call == DiskCall.Read ? 5 : 0;
        _sim.Scheduler.RunUntilIdle();
        Store(1).EstimateBytes().ShouldBeInRange(50_000, 60_000);
        _sim.Engine.HasFailed.ShouldBeFalse();
    }

    private PartitionStore Store(int id) => _sim.Engine.Find(new PartitionId((ushort)id))!;

    private void Fill(int id, int records, Func<byte[]> value)
    {
        for (ulong index = 1; index <= (ulong)records; index++)
        {
            Store(id).Put(new LogIndex(index), Records.Key($"key/{index:D6}"), value(), Records.Info(index));
            Store(id).Publish(Records.State(index));
        }
    }

    private void Flush()
    {
        _sim.Engine.FlushAll();
        _sim.Scheduler.RunUntilIdle();
    }
}
