using KvStore.Core.Node.KeyHistories.StateMachine;
using KvStore.Core.Raft;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.KeyHistories;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>Key histories keep the large values that recorded writes replace, within their limit.</summary>
[Parallelizable]
internal sealed class LargeUndoTests
{
    private const int Bytes = 300_000;

    [Test]
    public async Task Commands_on_large_values_are_undone_in_turn([Values] bool recordsPrograms)
    {
        await using var scene = recordsPrograms ? new UndoScene("shop/") : UndoScene.Manual();
        scene.Put("shop/a", Large('a'));
        var revision = scene.Read("shop/a").Revision.VersionText;
        var ids = new Stack<string>();
        string[][] commands = [["put", "shop/a", Large('b')], ["put", "shop/a", Large('c')], ["delete", "shop/a"]];
        foreach (var words in commands)
        {
            (await scene.RunAsync(words)).Code.ShouldBe(0);
            ids.Push(scene.Gateway.LastStamp!.Value.Id);
        }

        scene.Restart(aheadMs: 0, reboots: false);
        (await scene.RunAsync("history", "show", "shop/a")).Out.ShouldContain("(293.0 KiB)");
        (await scene.RunAsync("get", "shop/a", "--at", revision, "--raw")).Out
            .Equals(Large('a'), StringComparison.Ordinal).ShouldBeTrue();
        foreach (var letter in "cba")
        {
            var run = await scene.RunAsync("undo", ids.Pop());
            (run.Code, scene.ValueOf("shop/a") == Large(letter)).ShouldBe((0, true), run.Error);
        }

        StoredBytes(scene).ShouldBeInRange(5 * Bytes, (5 * Bytes) + 5_000);
    }

    [Test]
    public async Task A_value_of_the_same_size_is_a_later_change()
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "shop/a", Large('a'));
        var id = scene.Gateway.LastStamp!.Value.Id;
        await scene.RunAsync("put", "shop/a", Large('b'));
        (await scene.RunAsync("undo", id)).Code.ShouldBe(4);
    }

    [Test]
    public async Task A_merged_write_keeps_the_value_that_it_replaces()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", Large('a'));
        (scene.WritesManually, scene.Stamp) = (true, ChangeStamp.For(keys: 1));
        scene.MergeLate("shop/a", "oops", () => { });
        var run = await scene.RunAsync("undo", scene.Stamp!.Value.Id);
        (run.Code, scene.ValueOf("shop/a") == Large('a')).ShouldBe((0, true), run.Error);
    }

    [TestCase("history purge shop/a")]
    [TestCase("history disable shop/")]
    [TestCase("history disable --manual", "history disable shop/")]
    public async Task They_go_with_their_changes(params string[] lines)
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "shop/a", "first");
        scene.Enable("shop/");
        foreach (var letter in "abc") scene.Put("shop/a", Large(letter));
        StoredBytes(scene).ShouldBeGreaterThan(2 * Bytes);

        foreach (var line in lines) (await scene.RunAsync(line.Split(' '))).Code.ShouldBe(0);
        scene.Wait(7_000);

        StoredBytes(scene).ShouldBeLessThan(5_000);
    }

    [Test]
    public async Task Below_level_8_none_is_stored()
    {
        await using var scene = UndoScene.Manual(SimCluster.SmallOptions with { FeatureLevel = 7 });
        scene.Put("shop/a", Large('a'));
        await scene.RunAsync("put", "shop/a", "oops");
        var run = await scene.RunAsync("undo", scene.Gateway.LastStamp!.Value.Id);
        (run.Code, run.Error.Contains("above 256 KiB", StringComparison.Ordinal)).ShouldBe((5, true));
        StoredBytes(scene).ShouldBeLessThan(5_000);
    }

    [Test]
    [Slow]
    public async Task The_oldest_go_first_and_push_out_no_small_change()
    {
        const int Limit = 2 << 20;
        await using var scene = UndoScene.Manual(SimCluster.SmallOptions with { HistoryBytes = Limit });
        scene.Put("{0}small", "good");
        await scene.RunAsync("put", "{0}small", "bad");
        var ids = new List<string> { scene.Gateway.LastStamp!.Value.Id };
        for (var i = 0; i < 60; i++)
        {
            scene.Put($"{{{i % 20}}}k{i}", Large('a'));
            await scene.RunAsync("put", $"{{{i % 20}}}k{i}", "oops");
            ids.Add(scene.Gateway.LastStamp!.Value.Id);
            scene.Wait(500);
            foreach (var node in scene.Cluster.Running)
            {
                scene.Cluster.Topology.Partitions.Where(id => node.StatusOf(id)!.Role == RaftRole.Leader)
                    .Sum(id => StoredHistories.CheckSizes(node.StoreOf(id)!)).ShouldBeLessThan(Limit);
            }
        }

        StoredBytes(scene).ShouldBeGreaterThan(Limit);
        (await scene.RunAsync("undo", ids[1])).Error.ShouldContain("the history lacked room");
        foreach (var id in (string[])[ids[0], .. ids[^4..]]) (await scene.RunAsync("undo", id)).Code.ShouldBe(0);
    }

    [Test]
    [Slow]
    public async Task A_routine_import_pushes_out_only_its_own_earlier_changes([Values("{s}/", "s/")] string prefix)
    {
        const int Limit = 2 << 20;
        await using var scene = UndoScene.Manual(SimCluster.SmallOptions with { HistoryBytes = Limit });
        await scene.RunAsync("put", $"{prefix}conf/a", "precious");
        var undo = UndoScene.UndoOf((await scene.RunAsync("delete", "--prefix", $"{prefix}conf/")).Out);
        var imports = new List<CtlRun>();
        foreach (var letter in "abcdefghijklmnopqrstuvwxyz0123456789")
        {
            scene.Gateway.Piped = string.Concat(
                Enumerable.Range(0, 40).Select(i => $"K{i}={new string(letter, 10_000 + (5 * i))}\n"));
            imports.Add(await scene.RunAsync("import", "-", "--format", "env", "--prefix", $"{prefix}feed/"));
            imports[^1].Code.ShouldBe(0, imports[^1].Error);
            scene.Wait(500);
        }

        StoredBytes(scene).ShouldBeLessThan(3 * Limit);
        (await scene.RunAsync(UndoScene.UndoOf(imports[^1].Out))).Code.ShouldBe(0);
        (await scene.RunAsync(undo)).Code.ShouldBe(0);
        scene.ValueOf($"{prefix}conf/a").ShouldBe("precious");
    }

    [Test]
    [Slow]
    public async Task One_key_keeps_only_its_newest_ones()
    {
        const int Size = 15 << 20;
        await using var scene = new UndoScene("shop/");
        foreach (var letter in "abcdef") scene.Put("shop/a", new string(letter, Size));
        StoredBytes(scene).ShouldBeInRange(LargeValue.MaxBytes - Size, LargeValue.MaxBytes);
        (await scene.RunAsync("rollback", "shop/a")).Code.ShouldBe(0);
        scene.ValueOf("shop/a")![0].ShouldBe('e');
    }

    private static string Large(char letter) => new(letter, Bytes);

    /// <summary>Returns the size of the histories, which must be the same on each node.</summary>
    private static long StoredBytes(UndoScene scene)
    {
        scene.Wait(1_000);
        var partitions = scene.Cluster.Topology.Partitions;
        var sizes = scene.Cluster.Running
            .Select(node => partitions.Sum(id => StoredHistories.CheckSizes(node.StoreOf(id)!)));
        return sizes.Distinct().ShouldHaveSingleItem();
    }
}
