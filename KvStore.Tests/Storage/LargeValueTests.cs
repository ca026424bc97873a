using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>A large value is read only when a request asks for it.</summary>
internal sealed class LargeValueTests
{
    private const int ValueBytes = 2 << 20;
    private const int Partitions = 16;

    /// <summary>Every partition's neighbour in the table is a large value, and none of the blocks is in the cache.</summary>
    [Test]
    public void A_request_that_does_not_ask_for_a_large_value_does_not_read_it()
    {
        using var sim = Fill();
        Read(sim, store => Count(store, "nothing/", "nothing0")).ShouldBe((0, 0));
        Read(sim, store => Count(store, "", "")).ShouldBe((2 * Partitions, 0));
        Read(sim, store =>
        {
            using var view = store.Pin();
            return view.TryGet(Records.Key("large"), false, out _) ? 1 : 0;
        }).ShouldBe((Partitions, 0));
    }

    [Test]
    public void A_request_for_a_large_value_reads_it_once()
    {
        using var sim = Fill();
        var (found, read) = Read(sim, store =>
        {
            using var view = store.Pin();
            var records = view.Scan([], [], false);
            var bytes = 0;
            while (records.MoveNext()) bytes += records.Value.Length + records.Value.Length;
            return bytes / 2 / ValueBytes;
        });
        found.ShouldBe(Partitions);
        read.ShouldBe(Partitions);
    }

    private static SimEngine Fill()
    {
        var sim = new SimEngine(1, null, new StorageOptions { ReservedSpaceBytes = 0, BallastBytes = 0, BlockCacheBytes = 1 << 20 });
        for (ushort id = 0; id < Partitions; id++)
        {
            var store = sim.Engine.CreatePartition(new PartitionId(id), "c"u8);
            store.Put(1, "small", "v");
            store.Put(new LogIndex(2), Records.Key("large"), Records.Value(new Prng(id), ValueBytes), Records.Info(2));
            store.Publish(Records.State(2));
        }

        sim.Engine.FlushAll();
        return sim;
    }

    /// <summary>The sum of what is found in all partitions, and how many large values' worth of bytes were read.</summary>
    private static (int Found, long ValuesRead) Read(SimEngine sim, Func<PartitionStore, int> read)
    {
        var before = sim.Disk.BytesRead;
        var found = Enumerable.Range(0, Partitions).Sum(id => read(sim.Engine.Find(new PartitionId((ushort)id))!));
        return (found, (sim.Disk.BytesRead - before) / ValueBytes);
    }

    private static int Count(PartitionStore store, string start, string end)
    {
        using var view = store.Pin();
        var records = view.Scan(Records.Key(start), Records.Key(end), false);
        var count = 0;
        while (records.MoveNext()) count++;
        return count;
    }
}
