using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.KeyHistories;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>A rollback that needs several batches, under a history that is near its limit.</summary>
[Parallelizable]
internal sealed class LargeRollbackTests
{
    private const int Keys = 2_500;
    private const string Warning = "if this rollback is interrupted";

    [Slow]
    [TestCase("{shop}/", "delete", 2_500_000)]
    [TestCase("{shop}/", "overwrite", 4_000_000)]
    [TestCase("shop/", "delete", 1_000_000)]
    public async Task An_interrupted_rollback_can_be_repeated(string prefix, string mistake, int limit)
    {
        await using var scene = SceneOf(prefix, limit);
        var time = GoodValuesThen(scene, prefix, mistake);
        var last = KeyOf(prefix, Keys - 1);
        var writes = prefix == "shop/" ? 14 : mistake == "delete" ? 4 : 16;
        scene.Gateway.BeforeWrite = () =>
        {
            scene.Wait(300);
            return writes-- > 0 ? null : Refusal();
        };
        var first = await scene.RunAsync("rollback", "--prefix", prefix, "--to", time, "--yes");
        first.Code.ShouldBe(10, first.Error);
        first.Error.ShouldNotContain(Warning);
        scene.Gateway.BeforeWrite = null;
        scene.Wait(10_000);

        var repeat = await scene.RunAsync("rollback", "--prefix", prefix, "--to", time, "--yes");
        repeat.Code.ShouldBe(0, repeat.Error);
        scene.ValueOf(last).ShouldBe(ValueOf(Keys - 1));
        scene.Wait(10_000);
        var check = await scene.RunAsync("rollback", "--prefix", prefix, "--to", time, "--plan");
        check.Out.ShouldContain("added: 0, replaced: 0, deleted: 0, kept: 2,500");
    }

    [Test]
    [Slow]
    public async Task It_goes_on_past_a_key_that_changes()
    {
        await using var scene = SceneOf("{shop}/", 2_500_000);
        var time = GoodValuesThen(scene, "{shop}/", "delete");
        var theirs = KeyOf("{shop}/", 1_500);
        scene.Gateway.Meanwhile = () => scene.Put(theirs, "theirs");

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        run.Error.ShouldContain($"skipped: '{theirs}' has changed");
        run.Out.ShouldContain("Records added: 2,499,");
        (run.Code, scene.ValueOf(theirs)).ShouldBe((10, "theirs"));
        scene.ValueOf(KeyOf("{shop}/", Keys - 1)).ShouldBe(ValueOf(Keys - 1));
    }

    [Test]
    public async Task The_plan_says_if_the_history_has_no_room_for_its_deletions()
    {
        await using var scene = SceneOf("{shop}/", 1_950_000);
        var time = scene.Mark();
        GoodValuesThen(scene, "{shop}/", mistake: "");
        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--plan")).Error.ShouldContain(Warning);
    }

    [Test]
    [Slow]
    public async Task A_deletion_above_the_limit_loses_only_the_excess_and_the_rest_can_return()
    {
        await using var scene = SceneOf(prefix: "", 1_000_000);
        GoodValuesThen(scene, "{shop}/", mistake: "");
        scene.Enable("{shop}/");
        var time = scene.Mark();
        var deletions = Enumerable.Range(0, Keys).Select(n => WriteOperation.Delete(KeyOf("{shop}/", n)));
        foreach (var some in deletions.Chunk(1_000)) scene.Write(some);
        scene.Wait(2_000);

        var store = scene.Cluster[1].StoreOf(scene.Cluster.PartitionOf("{shop}/"))!;
        StoredHistories.CheckSizes(store).ShouldBeInRange(870_000, 1_000_000);
        scene.Cluster.Timeline.ShouldContain(line => line.Contains("lose their oldest changes, because the limit"));
        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time)).Code.ShouldBe(5);
        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--skip-incomplete");
        (run.Code, scene.ValueOf(KeyOf("{shop}/", Keys - 1))).ShouldBe((10, ValueOf(Keys - 1)), run.Error);
    }

    [Test]
    public async Task Values_that_return_take_at_most_the_limit_again()
    {
        await using var scene = SceneOf("{shop}/", 100_000);
        for (var round = 0; round < 12; round++)
        {
            var keys = Enumerable.Range(0, 50).Select(n => KeyOf("{shop}/", n));
            scene.Write([.. keys.Select(key => WriteOperation.Put(key, ValueOf(round % 2)))]);
            scene.Wait(1_000);
        }

        var store = scene.Cluster[1].StoreOf(scene.Cluster.PartitionOf("{shop}/"))!;
        StoredHistories.CheckSizes(store).ShouldBeInRange(100_000, 200_000);
    }

    private static UndoScene SceneOf(string prefix, int limit) =>
        new(prefix, options: SimCluster.SmallOptions with { HistoryBytes = limit });

    private static string KeyOf(string prefix, int number) => $"{prefix}{number:d4}";

    private static string ValueOf(int number) => $"{number}".PadRight(500, 'v');

    private static ScriptedReply Refusal() =>
        ScriptedReply.Of(FrameType.Error, new ErrorReply { Code = KvError.Unauthorized, Message = "revoked" }.Encode);

    /// <summary>Returns the time before the mistake.</summary>
    private static string GoodValuesThen(UndoScene scene, string prefix, string mistake)
    {
        WriteAll(n => WriteOperation.Put(KeyOf(prefix, n), ValueOf(n)));
        var time = scene.Mark();
        if (mistake == "delete") WriteAll(n => WriteOperation.Delete(KeyOf(prefix, n)));
        if (mistake == "overwrite") WriteAll(n => WriteOperation.Put(KeyOf(prefix, n), ValueOf(-1)));
        scene.Wait(2_000);
        return time;

        void WriteAll(Func<int, WriteOperation> writeOf)
        {
            var partitions = Enumerable.Range(0, Keys).GroupBy(n => scene.Cluster.PartitionOf(KeyOf(prefix, n)));
            foreach (var some in partitions.SelectMany(numbers => numbers.Select(writeOf).Chunk(1_000)))
                scene.Write(some);
        }
    }
}
