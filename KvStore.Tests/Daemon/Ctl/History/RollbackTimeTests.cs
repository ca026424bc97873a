using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>A time that a user gives means the user's clock, whatever the log's time was.</summary>
[Parallelizable]
internal sealed class RollbackTimeTests
{
    private static readonly string[] s_keys = ["{shop}/port", "{shop}/order", "{shop}/beat"];

    [Test]
    public async Task Changes_after_a_corrected_jump_keep_their_times([Values(UndoScene.HourMs, -UndoScene.HourMs)] long aheadMs, [Values] bool isAge)
    {
        await using var scene = new UndoScene();
        var time = GoodChangesThenMistake(scene, aheadMs);

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", isAge ? "400ms" : time);
        run.Code.ShouldBe(0, run.Error);
        s_keys.Select(scene.ValueOf).ShouldBe(["good", "paid", "1"]);
        var listed = (await scene.RunAsync("history", "show", "{shop}/order", "--json")).Document.GetProperty("time").GetDateTimeOffset();
        (scene.Gateway.NowMs - listed.ToUnixTimeMilliseconds()).ShouldBeInRange(0, 2_000);
    }

    [Test]
    public async Task A_record_that_a_jump_has_expired_deletes_no_later_value()
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/order", "open", ttlMs: 1_800_000);
        scene.Wait(2_000);
        var thenMs = scene.Gateway.NowMs;
        scene.Wait(2_000);
        scene.SetClocks(UndoScene.HourMs);
        scene.Put("{shop}/order", "paid");

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", $"{scene.Gateway.NowMs - thenMs}ms");
        (run.Code, scene.ValueOf("{shop}/order")).ShouldBe((5, "paid"), run.Error);
    }

    [Test]
    public async Task A_time_within_a_jump_is_refused_also_after_the_clocks_have_caught_up()
    {
        await using var scene = new UndoScene();
        scene.SetClocks(20_000);
        scene.Put("{shop}/order", "paid");
        var time = scene.Mark();
        scene.SetClocks(0);
        scene.Wait(30_000);

        string[] words = ["rollback", "--prefix", "{shop}/", "--to", time];
        var run = await scene.RunAsync(words);
        (run.Code, scene.ValueOf("{shop}/order")).ShouldBe((5, "paid"));
        run.Error.ShouldContain("--recorded-times");
        (await scene.RunAsync("history", "show", "{shop}/order")).Out.ShouldContain("\n~");
        (await scene.RunAsync([.. words, "--recorded-times", "--plan"])).Out.ShouldStartWith("delete  {shop}/order");
    }

    [Test]
    public async Task A_correction_during_a_restart_of_all_nodes_is_noticed()
    {
        await using var scene = new UndoScene();
        scene.Restart(aheadMs: 60_000, reboots: true);
        scene.Put("{shop}/order", "paid");
        var time = scene.Mark();
        scene.Restart(aheadMs: 0, reboots: true);
        scene.Wait(70_000);

        await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        scene.ValueOf("{shop}/order").ShouldBe("paid");
        scene.Cluster.Topology.Jumps.All.ShouldHaveSingleItem().IsInferred.ShouldBeTrue();
    }

    [TestCase(-15_000, false)]
    [TestCase(-UndoScene.HourMs, false)]
    [TestCase(-UndoScene.HourMs, true)]
    public async Task A_change_between_two_restarts_with_clocks_behind_is_in_doubt(long aheadMs, bool reboots)
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/port", "good");
        scene.Wait(20_000);
        var time = scene.Mark();
        scene.Restart(aheadMs, reboots);
        scene.Put("{shop}/port", "mistake");
        scene.Restart(aheadMs: 0, reboots);

        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time)).Code.ShouldBe(5);
        scene.Wait(20_000);
        scene.Put("{shop}/port", "better");
        time = scene.Mark();
        scene.Put("{shop}/port", "mistake");
        await RollsBackAsync(scene, time, "{shop}/port", "better");
    }

    [Test]
    public async Task A_correction_is_noticed_although_the_nodes_stay_down_until_the_clocks_reach_the_log()
    {
        await using var scene = new UndoScene();
        scene.Wait(30_000);
        scene.Restart(aheadMs: 20_000, reboots: false);
        scene.Put("{shop}/order", "paid");
        var time = scene.Mark();
        scene.Restart(aheadMs: 0, reboots: false, downMs: 22_000);

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        (run.Code, scene.ValueOf("{shop}/order")).ShouldBe((5, "paid"));
    }

    [Test]
    public async Task A_restart_with_right_clocks_leaves_no_doubt([Values] bool reboots)
    {
        await using var scene = new UndoScene();
        GoodChangesThenMistake(scene, 20_000);
        scene.Wait(30_000);
        scene.Put("{shop}/beat", "2");

        // The third replica stores the write, too. Otherwise its node would suspect a jump, which no other confirms.
        scene.Wait(500);
        scene.Restart(aheadMs: 0, reboots, downMs: 60_000);
        scene.Wait(3_000);
        scene.Cluster.Topology.Jumps.All.Length.ShouldBe(2);
    }

    [Test]
    public async Task A_node_that_starts_alone_leaves_the_time_of_its_writes_in_doubt(
        [Values(0, -UndoScene.HourMs, UndoScene.HourMs)] long aheadMs)
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/port", "good");
        var before = scene.Mark();
        scene.Put("{shop}/beat", "1");
        scene.Wait(2_000);
        foreach (var other in (ushort[])[1, 2]) scene.Cluster.Network.Cut(new NodeId(3), new NodeId(other));
        scene.Cluster.Crash(3);
        scene.Wait(5_000);
        var during = scene.Mark();
        scene.Cluster.ClockOf(3).WallOffsetMs = aheadMs;
        scene.Cluster.Restart(3);
        scene.Wait(5_000);
        scene.Cluster.BodyOf(scene.Cluster.Put(3, "{shop}/port", "mistake", WriteMode.Fast));
        scene.Cluster.ClockOf(3).WallOffsetMs = 0;
        scene.Cluster.Network.Heal();
        scene.Wait(5_000);

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", during);
        (run.Code, scene.ValueOf("{shop}/port")).ShouldBe((5, "mistake"));
        (await scene.RunAsync("history", "show", "{shop}/port")).Out.ShouldMatch(@"\n~.*put \(merged\)");
        await RollsBackAsync(scene, scene.Mark(), "{shop}/port", "mistake");
        await RollsBackAsync(scene, before, "{shop}/port", "good");
    }

    [Test]
    public async Task A_plan_has_the_time_of_the_first_change_that_it_undoes()
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/port", "good");
        var time = scene.Mark();
        scene.Put("{shop}/port", "mistake");
        var listed = (await scene.RunAsync("history", "show", "{shop}/port", "--json")).Documents[0];
        var changed = listed.GetProperty("time").GetString();
        scene.Wait(1_000);
        scene.Put("{shop}/port", "worse");

        string[] words = ["rollback", "--prefix", "{shop}/", "--to", time, "--plan"];
        (await scene.RunAsync(words)).Out.ShouldStartWith($"replace {{shop}}/port  (changed {changed})\n");
        var plan = (await scene.RunAsync([.. words, "--json"])).Document;
        plan.GetProperty("changes")[0].GetProperty("changed_at").GetString().ShouldBe(changed);
    }

    [Test]
    public async Task A_fast_write_counts_from_its_acknowledgement_and_not_from_its_merge()
    {
        await using var scene = new UndoScene();
        var (before, between) = (scene.Mark(), "");
        scene.MergeLate("{shop}/order", "paid", () => between = scene.Mark());

        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", between)).Code.ShouldBe(0);
        scene.ValueOf("{shop}/order").ShouldBe("paid");
        (await scene.RunAsync("history", "show", "--prefix", "{shop}/", "--since", between)).Out.ShouldContain("put (merged)");
        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", before, "--yes")).Code.ShouldBe(0);
        scene.ValueOf("{shop}/order").ShouldBeNull();
    }

    private static async Task RollsBackAsync(UndoScene scene, string time, string key, string value)
    {
        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        (run.Code, scene.ValueOf(key)).ShouldBe((0, value), run.Error);
    }

    private static string GoodChangesThenMistake(UndoScene scene, long aheadMs)
    {
        scene.Put("{shop}/port", "old");
        scene.Wait(2_000);
        scene.SetClocks(aheadMs);
        scene.Put("{shop}/beat", "1");
        scene.SetClocks(0);
        scene.Put("{shop}/port", "good");
        scene.Put("{shop}/order", "paid");
        var time = scene.Mark();
        scene.Put("{shop}/port", "mistake");
        return time;
    }
}
