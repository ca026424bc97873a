using KvStore.Core.Primitives;
using KvStore.Core.Storage;
using KvStore.Core.Storage.Compaction;
using KvStore.Core.Storage.Manifest;
using KvStore.Core.Storage.Table;
using KvStore.Tests.Releases;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Storage.Compaction;

/// <summary>The assertions of compaction fire on wrong plans and merges, but not on old or corrupt tables.</summary>
internal sealed class CompactionInvariantTests
{
    private static readonly RecordInfo s_tombstone = Records.Info(1) with { IsTombstone = true };

    private SimDisk _disk = null!;
    private BlockCache _cache = null!;
    private TableTree _tree = null!;
    private PartitionRecord _partition = null!;

    [SetUp]
    public void Open()
    {
        (_disk, _cache) = (new SimDisk(1), new BlockCache(0, poison: true));
        _disk.CreateDirectory(SimEngine.Directory);
        _tree = TableTree.Open(_disk, SimEngine.Directory, _cache, () => { }, out _);
        _partition = new(new PartitionId(1), _tree.NewGeneration(), Records.State(9), GcHorizon: new LogIndex(5), []);
        _tree.Commit(new VersionEdit { Partitions = { _partition } }, _ => { });
    }

    [TearDown]
    public void Close()
    {
        _tree.Dispose();
        _cache.Dispose();
    }

    [Test]
    public void A_wrong_plan_does_not_start()
    {
        var (lower, old, young) = (Add(2, "ac"), Add(0, "bc"), Add(0, "cd"));
        var right = new CompactionPlan(0, 2, [young, old], [lower]);
        Start(right);
        Fires("has an input", () => Start(right with { Upper = [] }));
        Fires("never move up", () => Start(new(2, 1, [lower], [])));
        Fires("in their level", () => Start(right with { Level = 1 }));
        Fires("in its order", () => Start(right with { Upper = [old, young] }));
        Fires("cover all overlaps", () => Start(right with { Lower = [] }));
        Fires("below an older one", () => Start(right with { Upper = [young] }));
        Fires("below an older one", () => Start(new(0, 3, [old], [])));
        Fires("disjoint ranges", () => Start(right, right));
        lower.IsQuarantined = true;
        Fires("quarantined", () => Start(right));
        lower.IsBusy = true;
        Fires("two compactions", () => Start(right));

        void Start(CompactionPlan plan, params CompactionPlan[] running) =>
            PlanInvariants.CheckStart(plan, _tree.Current, running);
    }

    /// <summary>A merge shows its result a moment before it ends. Another worker may plan in between.</summary>
    [Test]
    public void The_result_of_a_running_merge_is_not_rewritten([Values("corrupt", "dead", "gone")] string cause)
    {
        const int Last = TableVersion.LevelCount - 1;
        var result = Add(Last, "bc");
        (result.IsCorrupt, result.DeadShare, result.GoneShare) =
            (cause == "corrupt", cause == "dead" ? 1 : 0, cause == "gone" ? 1 : 0);
        var burst = new WriteBurst(new SimScheduler(1), maxTables: 8, () => { });
        var picker = new CompactionPicker(SimEngine.SmallOptions, (_, _) => 1, burst, new SpaceSampler(_tree));
        picker.Pick(_tree.Current, [new CompactionPlan(0, Last, [result], [])], long.MaxValue).ShouldBeNull();
        picker.Pick(_tree.Current, [], long.MaxValue).ShouldNotBeNull().Upper.ShouldBe([result]);
    }

    [Test]
    public void A_wrong_result_is_refused()
    {
        var plan = new CompactionPlan(1, 2, [Add(1, "bf")], [Add(2, "c")]);
        Finish("bc", "f");
        Fires("are disjoint", () => Finish("bc", "cf"));
        Fires("within the range", () => Finish("af"));
        Fires("within the range", () => Finish("bg"));
        Add(2, "e");
        Fires("cover all overlaps", () => Finish("bcf"));

        void Finish(params string[] outputs) => PlanInvariants.CheckResult(plan, _tree.Current, outputs.Select(Write));
    }

    [Test]
    public void A_merge_accounts_for_each_record_in_order()
    {
        var plan = new CompactionPlan(1, 2, [Add(1, "bc")], [Add(2, "cd")]);
        Keep("bcd").CheckRead(shadowed: 1);
        Keep("bcd").CheckWritten([Write("bcd")]);
        Fires("strictly ascend", () => Keep("cb"));
        Fires("strictly ascend", () => Keep("cc"));
        Fires("begins within", () => Keep("a"));
        Fires("ends within", () => Keep("bce").CheckRead(shadowed: 1));
        Fires("each input record", () => Keep("bc").CheckRead(shadowed: 1));
        Fires("each input record", () => Keep("bcd").CheckRead(shadowed: 2));
        Fires("each kept record", () => Keep("bcd").CheckWritten([Write("bd")]));

        MergeInvariants Keep(string keys)
        {
            var merge = new MergeInvariants(plan, _tree.Current);
            foreach (var key in keys) merge.OnKept(Key(key));
            return merge;
        }
    }

    [Test]
    public void A_merge_drops_only_what_no_read_needs()
    {
        Add(3, "bc");
        Add(5, "eg");
        var merge = new MergeInvariants(new(1, 1, [Add(1, "az")], []), _tree.Current);
        Drop('a', 5, s_tombstone);
        Fires("above older data", () => Drop('c', 5, s_tombstone));
        Drop('d', 5, s_tombstone);
        Fires("above older data", () => Drop('e', 5, Records.Info(5, expiresAtMs: 1)));
        Fires("GC horizon", () => Drop('h', 6, s_tombstone));
        Fires("no live record", () => Drop('i', 5, Records.Info(5)));
        Fires("own partition", () => merge.OnDropped(Key('j'), default, s_tombstone, _partition with { Id = new(2) }));

        void Drop(char key, ulong index, RecordInfo info) => merge.OnDropped(Key(key), new(index), info, _partition);
    }

    [TestCase("acbd", 4)]
    [TestCase("abcd", 5)]
    public void A_wrong_table_with_right_checksums_is_corruption(string keys, int recordsInManifest)
    {
        var wrong = Add(0, Write(keys) with { Records = recordsInManifest });
        Add(0, "ad");
        using var sim = new SimEngine(1, _disk.Clone());
        var store = sim.Engine.Find(_partition.Id)!;
        while (store.Corruption is null) sim.Scheduler.RunOne().ShouldBeTrue();
        store.Corruption.Path.ShouldBe(wrong.Path);
        (sim.Engine.HasFailed, sim.Engine.ReadStatistics().Compactions).ShouldBe((false, 0));
    }

    [TestCaseSource(typeof(Release), nameof(Release.Compatible))]
    [Slow]
    public void The_tables_of_a_release_are_merged(string commit)
    {
        // With these sizes, no table moves unchanged, and all meet in the last level.
        var options = SimEngine.SmallOptions with { MemTableBytes = 1 << 30, BaseLevelBytes = 1 << 30 };
        using var sim = SimEngine.OfRelease(commit, options);
        var stores = sim.Engine.Partitions;
        var before = stores.Select(store => store.Dump()).ToList();
        var old = stores.First().View.Tables.Tables.ToList();
        old.ShouldNotBeEmpty();
        for (var flush = 0; flush < 4; flush++)
        {
            foreach (var store in stores) store.Delete(store.Applied.Index.Value + 1, "absent");
            sim.Engine.FlushAll();
            sim.Scheduler.RunUntilIdle();
        }

        stores.First().View.Tables.Tables.Intersect(old).ShouldBeEmpty();
        stores.Select(store => store.Dump()).ShouldBe(before);
    }

    private static void Fires(string invariant, Action wrong) =>
        Should.Throw<InvariantException>(wrong).Message.ShouldContain(invariant);

    private byte[] Key(char key) =>
        [.. StorageKey.Prefix(_partition.Id, _partition.Generation, StorageKey.UserSpace), (byte)key];

    /// <param name="keys">Each letter is a key.</param>
    private TableInfo Write(string keys)
    {
        using var writer = new TableWriter(_disk, SimEngine.Directory, _tree.NewFileNumber());
        foreach (var key in keys) writer.Add(Key(key), new LogIndex(1), Records.Info(1), "v"u8);
        return writer.Complete();
    }

    private TableFile Add(int level, string keys) => Add(level, Write(keys));

    private TableFile Add(int level, TableInfo table)
    {
        _tree.Commit(new VersionEdit { Added = { (level, table) } }, _ => { });
        return _tree.Current.Tables.Single(file => file.Info == table);
    }
}
