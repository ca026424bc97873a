using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Undo;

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
    public async Task Before_the_upgrade_is_final_a_rollback_after_a_jump_is_refused()
    {
        await using var scene = new UndoScene(options: SimCluster.SmallOptions with { FeatureLevel = 3 });
        var time = GoodChangesThenMistake(scene, UndoScene.HourMs);
        foreach (var to in (string[])[time, "400ms"])
            (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", to)).Error.ShouldContain("the clocks have jumped");
        s_keys.Select(scene.ValueOf).ShouldBe(["mistake", "paid", "1"]);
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
        Restart(aheadMs: 60_000);
        scene.Put("{shop}/order", "paid");
        var time = scene.Mark();
        Restart(aheadMs: 0);
        scene.Wait(70_000);

        await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        scene.ValueOf("{shop}/order").ShouldBe("paid");
        scene.Cluster.Topology.Jumps.All.ShouldHaveSingleItem().IsInferred.ShouldBeTrue();

        void Restart(long aheadMs)
        {
            for (var node = 1; node <= 3; node++) scene.Cluster.Crash(node);
            for (var node = 1; node <= 3; node++) scene.Cluster.ClockOf(node).WallOffsetMs = aheadMs;
            for (var node = 1; node <= 3; node++) scene.Cluster.Restart(node);
            scene.Cluster.Led(thenForNs: 3_000_000_000);
        }
    }

    [Test]
    public async Task A_fast_write_counts_from_its_acknowledgement_and_not_from_its_merge([Values(3, 4)] byte level)
    {
        await using var scene = new UndoScene(options: SimCluster.SmallOptions with { FeatureLevel = level });
        var (before, between) = (scene.Mark(), "");
        scene.MergeLate("{shop}/order", "paid", () => between = scene.Mark());

        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", between)).Code.ShouldBe(0);
        scene.ValueOf("{shop}/order").ShouldBe("paid");
        (await scene.RunAsync("history", "show", "--prefix", "{shop}/", "--since", between)).Out.ShouldContain("put (merged)");
        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", before)).Code.ShouldBe(0);
        scene.ValueOf("{shop}/order").ShouldBeNull();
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
