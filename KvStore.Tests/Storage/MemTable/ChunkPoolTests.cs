using KvStore.Core.Primitives;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.MemTable;

internal sealed class ChunkPoolTests
{
    [Test]
    public void A_large_flush_keeps_its_chunks_and_the_next_small_one_frees_them()
    {
        const ulong Count = 700;
        using var sim = new SimEngine(1, options: SimEngine.SmallOptions with { MemTableBytes = 1 << 20 });
        var store = sim.Engine.CreatePartition(new PartitionId(1), "c"u8);
        var value = new string('x', 1_000);
        for (ulong index = 1; index <= Count; index++) store.Put(index, $"bulk/{index}", value);

        sim.Engine.FlushAll();
        sim.Engine.Chunks.FreeBytes.ShouldBeGreaterThan(700_000);

        store.Put(Count + 1, "late", "small");
        sim.Engine.FlushAll();
        sim.Engine.Chunks.FreeBytes.ShouldBe(0);
        store.Get("bulk/1").ShouldBe(value);
        store.Get("late").ShouldBe("small");
    }
}
