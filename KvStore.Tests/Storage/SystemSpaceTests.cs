using System.Buffers;
using System.Text;
using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage;

/// <summary>Records that the node keeps for itself live beside those of users, in memory and in tables, and neither shows the other.</summary>
internal sealed class SystemSpaceTests
{
    [Test]
    public void Neither_space_shows_the_other_in_memory_or_in_tables()
    {
        using var sim = new SimEngine(1);
        var store = sim.Engine.CreatePartition(new PartitionId(0), "c"u8);
        store.Put(1, "t", "of a user");
        PutSystem(store, 2, "t", "document 1");
        PutSystem(store, 3, "z", "last");
        store.Put(4, "a", "first");
        for (var where = 0; where < 3; where++)
        {
            store.Dump().ShouldBe("a=first t=of a user");
            store.Dump("t").ShouldBe("t=of a user");
            store.Get("z").ShouldBeNull();
            DumpSystem(store).ShouldBe("t=document 1 z=last");
            GetSystem(store, "t").ShouldBe("document 1");
            GetSystem(store, "a").ShouldBeNull();
            sim.Engine.FlushAll();
            if (where == 1) sim.Scheduler.RunUntilIdle();
        }

        using var after = new SimEngine(1, sim.Disk.Crash());
        DumpSystem(after.Engine.Find(store.Id)!).ShouldBe("t=document 1 z=last");
    }

    [Test]
    public void The_newest_record_is_the_one_in_memory()
    {
        using var sim = new SimEngine(1);
        var store = sim.Engine.CreatePartition(new PartitionId(0), "c"u8);
        PutSystem(store, 1, "t", "document 1");
        sim.Engine.FlushAll();
        PutSystem(store, 2, "t", "document 2");
        GetSystem(store, "t").ShouldBe("document 2");
        using (var before = store.PinSystem())
        {
            PutSystem(store, 3, "t", "document 3");
            before.TryGet("t"u8, includeOverlay: false, out var info, out var value).ShouldBeTrue();
            info.ShouldBe(Records.Info(2));
            Encoding.UTF8.GetString(value).ShouldBe("document 2");
        }

        DumpSystem(store).ShouldBe("t=document 3");
    }

    [TestCase(false, TestName = "A_snapshot_carries_system_records_that_are_in_memory")]
    [TestCase(true, TestName = "A_snapshot_carries_system_records_that_are_in_tables")]
    public void A_snapshot_carries_system_records(bool isFlushed)
    {
        using var sim = new SimEngine(1);
        var source = sim.Engine.CreatePartition(new PartitionId(0), "c"u8);
        var target = sim.Engine.CreatePartition(new PartitionId(1), "c"u8);
        source.Put(1, "z", "of a user");
        PutSystem(source, 2, "t", "document 1");
        if (isFlushed) sim.Engine.FlushAll();
        var ingest = target.BeginIngest(source.Applied, source.Configuration);
        using (var export = source.BeginExport())
        {
            for (var more = true; more;)
            {
                var chunk = new ArrayBufferWriter<byte>();
                more = export.Read(chunk, 1);
                ingest.Write(chunk.WrittenSpan);
            }
        }

        ingest.Install();
        target.Dump().ShouldBe("z=of a user");
        DumpSystem(target).ShouldBe("t=document 1");
    }

    private static void PutSystem(PartitionStore store, ulong index, string key, string value)
    {
        store.PutSystem(new LogIndex(index), Records.Key(key), Records.Key(value), Records.Info(index));
        store.Publish(Records.State(index));
    }

    private static string? GetSystem(PartitionStore store, string key)
    {
        using var view = store.PinSystem();
        return view.TryGet(Records.Key(key), includeOverlay: false, out _, out var value) ? Encoding.UTF8.GetString(value) : null;
    }

    private static string DumpSystem(PartitionStore store)
    {
        using var view = store.PinSystem();
        var records = new List<string>();
        var all = view.Scan([], [], includeOverlay: false);
        while (all.MoveNext()) records.Add($"{Encoding.UTF8.GetString(all.Key)}={Encoding.UTF8.GetString(all.Value)}");
        return string.Join(' ', records);
    }
}
