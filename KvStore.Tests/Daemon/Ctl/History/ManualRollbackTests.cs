using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.Simulation.KeyHistories;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>A rollback under the manual policy does not guess, and a change of policies loses no other history.</summary>
[Parallelizable]
internal sealed class ManualRollbackTests
{
    [Test]
    public async Task A_repair_stays_if_a_program_has_done_its_damage_after_the_time([Values] bool deletes, [Values] bool beganByHand)
    {
        await using var scene = UndoScene.Manual();
        scene.WritesManually = beganByHand;
        scene.Put("shop/k", "good");
        var time = scene.Mark();
        scene.WritesManually = false;
        scene.Write(deletes ? WriteOperation.Delete("shop/k") : WriteOperation.Put("shop/k", "bad"));
        await scene.RunAsync("put", "shop/k", "repaired");

        foreach (var words in (string[][])[["shop/k"], ["--prefix", "shop/"]])
        {
            var run = await scene.RunAsync(["rollback", .. words, "--to", time]);
            (run.Code, scene.ValueOf("shop/k")).ShouldBe((5, "repaired"));
            run.Error.ShouldContain(scene.Gateway.LastStamp!.Value.Id);
        }
    }

    [Test]
    public async Task The_deletion_of_a_created_key_is_marked_and_can_be_undone([Range(0, 2)] int deletes)
    {
        await using var scene = UndoScene.Manual();
        var time = scene.Mark();
        for (var i = 0; i < deletes; i++) await scene.RunAsync("delete", "k");
        (await scene.RunAsync("history", "show", "--prefix", "k", "--json")).Out.ShouldBeEmpty();
        await scene.RunAsync("put", "k", "new");
        var run = await scene.RunAsync("rollback", "k", "--to", time);
        run.Out.ShouldContain("created by hand; an earlier value is not recorded");
        (run.Code, scene.ValueOf("k")).ShouldBe((0, null));
        ((await scene.RunAsync(UndoScene.UndoOf(run.Out))).Code, scene.ValueOf("k")).ShouldBe((0, "new"));
    }

    [Test]
    [Slow]
    public async Task A_value_from_after_a_history_that_has_aged_out_is_not_written()
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "k", "first");
        var time = scene.Mark();
        await scene.RunAsync("put", "k", "second");
        await scene.RunAsync("history", "enable", "--manual", "--for", "3s");
        scene.Wait(12_000);
        (await scene.RunAsync("undo", scene.Gateway.LastStamp!.Value.Id)).Error.ShouldContain("found no change");
        await scene.RunAsync("put", "k", "third");
        ((await scene.RunAsync("rollback", "k", "--to", time)).Code, scene.ValueOf("k")).ShouldBe((5, "third"));
        (await scene.RunAsync("history", "show", "k")).Out.ShouldMatch("baseline +unknown");
    }

    [Test]
    public async Task An_expiry_hides_no_gap_from_a_read()
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "k", "first", "--ttl", "3s");
        scene.Put("k", "program");
        var time = scene.Mark();
        scene.Write(WriteOperation.Delete("k"));
        scene.Wait(4_000);
        await scene.RunAsync("put", "k", "second");
        (await scene.RunAsync("get", "k", "--at", time)).Code.ShouldBe(5);
    }

    [Test]
    public async Task It_names_several_authors_and_the_writes_of_programs()
    {
        await using var scene = UndoScene.Manual();
        scene.Enable("shop/orders/");
        foreach (var key in (string[])["shop/a", "shop/b", "shop/orders/1"]) scene.Put(key, "old");
        string[] words = ["rollback", "--prefix", "shop/", "--to", scene.Mark()];
        await scene.RunAsync("put", "shop/a", "bad");
        scene.Gateway.Author = new Author(AuthorKind.Token, "second", "host");
        await scene.RunAsync("put", "shop/b", "fix");

        var run = await scene.Gateway.RunAsync(isTerminal: true, [.. words, "--plan"]);
        run.Error.ShouldContain("2 authors: operator (admin) from kvctl and second from host");
        run.Out.ShouldMatch("shop/b .*\n  by second from host\n");
        (run.Code, scene.ValueOf("shop/b")).ShouldBe((0, "fix"));
        scene.Gateway.Author = new Author(AuthorKind.RemoteOperator, "admin", "kvctl");
        run = await scene.Gateway.RunAsync(isTerminal: true, "rollback", "shop/b", "--plan");
        run.Error.ShouldContain("this undoes changes of second from host");
        (run.Code, scene.ValueOf("shop/b")).ShouldBe((0, "fix"));
        words[^1] = scene.Mark();
        scene.Put("shop/orders/1", "paid");
        run = await scene.Gateway.RunAsync(isTerminal: true, [.. words, "--plan"]);
        run.Error.ShouldMatch("(?s)recorded outside 'shop/orders/'.*what programs have written there. Keys: 1");
        run = await scene.Gateway.RunAsync(isTerminal: true, words);
        (run.Code, scene.ValueOf("shop/orders/1")).ShouldBe((0, "old"));
    }

    [Test]
    [Slow]
    public async Task A_new_policy_inherits_the_manual_history([Values("shop/", "--all")] string scope)
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "abc") scene.Put($"shop/{name}", "good");
        var time = scene.Mark();
        var undo = UndoScene.UndoOf((await scene.RunAsync("sync", scene.FileWith("a=bad\nb=bad\nnew=bad"), "shop/")).Out);
        await scene.RunAsync("put", "shop/c", "manual");
        scene.Put("shop/c", "program");
        await scene.RunAsync("history", "enable", scope);
        scene.Wait(7_000);
        var enabled = scene.Mark();

        (await scene.RunAsync("rollback", "shop/c")).Code.ShouldBe(5);
        foreach (var name in "bc") scene.Put($"shop/{name}", "later");
        (await scene.RunAsync("rollback", "--prefix", "shop/", "--to", time)).Code.ShouldBe(5);
        (await scene.RunAsync("rollback", "--prefix", "shop/", "--to", enabled)).Code.ShouldBe(0);
        (await scene.RunAsync(undo)).Code.ShouldBe(0);
        "a b c new".Split(' ').Select(name => scene.ValueOf($"shop/{name}")).ShouldBe(["good", "good", "program", null]);
        StoredHistories.CheckSizes(scene.Cluster[1].StoreOf(scene.Cluster.PartitionOf("shop/c"))!);
    }

    [Test]
    [Slow]
    public async Task The_end_of_a_policy_deletes_its_own_changes_and_leaves_the_inherited_ones([Values] bool isForAll)
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "ab") scene.Put($"{{shop}}/{name}", "good");
        var undo = UndoScene.UndoOf((await scene.RunAsync("delete", "--prefix", "{shop}/")).Out);
        await scene.RunAsync("history", "enable", isForAll ? "--all" : "{shop}/");
        scene.Put("{shop}/b", "secret");
        scene.Write(WriteOperation.Delete("{shop}/b"));

        var end = await scene.RunAsync(isForAll ? ["history", "enable", "--manual"] : ["history", "disable", "{shop}/"]);
        end.Error.ShouldMatch(isForAll ? "such as those of '{shop}/b'" : "^$");
        if (isForAll) await scene.RunAsync("history", "enable", "--manual", "--yes");
        (await scene.RunAsync("history", "show", "--prefix", "{shop}/")).Out.ShouldNotContain("secret");
        scene.Wait(7_000);
        ((await scene.RunAsync(undo)).Code, scene.ValueOf("{shop}/b")).ShouldBe((0, "good"));
        StoredHistories.CheckSizes(scene.Cluster[1].StoreOf(scene.Cluster.PartitionOf("{shop}/"))!);
    }

    [Test]
    public async Task Inherited_histories_give_way_to_recorded_changes()
    {
        await using var scene = UndoScene.Manual(SimCluster.SmallOptions with { HistoryBytes = 100_000 });
        scene.WritesManually = true;
        for (var i = 0; i < 15; i++) scene.Put($"{{shop}}/old{i}", new string('v', 5_000));
        scene.Enable("{shop}/");
        var time = scene.Mark();
        for (var i = 0; i < 15; i++) scene.Put($"{{shop}}/new{i}", new string('v', 5_000));
        scene.Wait(12_000);

        StoredHistories.CheckSizes(scene.Cluster[1].StoreOf(scene.Cluster.PartitionOf("{shop}/"))!).ShouldBeInRange(85_000, 100_000);
        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--plan")).Out.ShouldContain("deleted: 15");
    }

    [Test]
    [Slow]
    public async Task Disabling_a_history_shortens_only_that_of_its_prefix()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/k", "good");
        var time = scene.Mark();
        await scene.RunAsync("delete", "shop/k");
        await scene.RunAsync("put", "logs/manual", "bad");
        var id = scene.Gateway.LastStamp!.Value.Id;
        scene.Enable("logs/");
        await scene.RunAsync("history", "disable", "logs/");
        scene.Wait(7_000);

        ((await scene.RunAsync("rollback", "--prefix", "shop/", "--to", time)).Code, scene.ValueOf("shop/k")).ShouldBe((0, "good"));
        (await scene.RunAsync("rollback", "--prefix", "lo", "--to", time)).Error.ShouldContain("the history of 'lo' reaches back only");
        ((await scene.RunAsync("undo", id)).Code, scene.ValueOf("logs/manual")).ShouldBe((0, null));
    }
}
