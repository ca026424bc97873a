using KvStore.Daemon.Ctl.Data.Input;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>A command that would destroy values for good needs --yes, unless it names their keys.</summary>
[Parallelizable]
internal sealed class LossTests
{
    private static readonly string s_large = new('v', RecordedChange.MaxValueBytes + 1);

    private static readonly string[] s_bulk =
    [
        "delete --prefix shop/", "import DIR/records", "import DIR/env --format env --prefix shop/",
        "sync DIR/env shop/", "copy source/ shop/ --overwrite",
        "snapshot restore DIR/snapshot --prefix shop/ --overwrite",
    ];

    [TestCase("no policy", "no history is kept for 'shop/a'.*history enable --manual")]
    [TestCase("level 7", "is above 256 KiB.*finalize-upgrade")]
    [TestCase("no room", "the history has no room.*fewer keys")]
    public async Task It_is_refused_until_the_user_insists(string cause, string message)
    {
        await using var scene = SceneOf(cause);
        foreach (var line in s_bulk)
        {
            scene.Put("shop/a", s_large);
            foreach (var isTerminal in (bool[])[false, true])
            {
                var refused = await RunAsync(scene, line, isTerminal);
                (refused.Code, scene.ValueOf("shop/a") == s_large).ShouldBe((2, true), $"{line}: {refused.Error}");
                refused.Error.ShouldMatch($"such as that of 'shop/a', and has no undo: .*{message}.*add --yes", line);
            }

            var run = await RunAsync(scene, $"{line} --yes --json");
            (run.Code, scene.ValueOf("shop/a") == s_large).ShouldBe((0, false), line);
            run.Error.ShouldContain("--yes tells kvctl to proceed without an undo");
            run.Document.GetProperty("change_id").GetString().ShouldBeNull(line);
        }
    }

    [TestCase("delete --prefix sho", "also covers 'shop/")]
    [TestCase("import DIR/env --format env --prefix shop//", "has an empty part")]
    [TestCase("sync DIR/env shop//", "has an empty part")]
    [TestCase("copy source/ shop// --overwrite", "has an empty part")]
    [TestCase("snapshot restore DIR/snapshot --prefix sho --overwrite", "also covers 'shop/")]
    public async Task A_refusal_names_each_doubt_that_insisting_would_overrule(string line, string other)
    {
        await using var scene = SceneOf("no policy");
        foreach (var key in (string[])["shop/a", "shop//a"]) scene.Put(key, "old");
        var run = await RunAsync(scene, line);
        (run.Code, run.Out, scene.ValueOf("shop/a"), scene.ValueOf("shop//a")).ShouldBe((2, "", "old", "old"));
        run.Error.ShouldMatch($"{other}.*add --yes to .*\n.*has no undo.*Nothing was changed");
    }

    [Test]
    public async Task A_plan_lists_the_changes_and_then_says_that_they_would_be_refused()
    {
        await using var scene = SceneOf("no policy");
        scene.Put("shop/a", "old");
        var run = await RunAsync(scene, "sync DIR/env shop/ --plan");
        (run.Code, run.Out.Contains("shop/a", StringComparison.Ordinal)).ShouldBe((2, true));
        run.Error.ShouldContain("has no undo");
        (await RunAsync(scene, "sync DIR/env shop/ --plan --yes")).Code.ShouldBe(0);
    }

    [Test]
    public async Task A_command_that_destroys_nothing_passes([Values(null, "1")] string? old, [Values] bool isTerminal)
    {
        await using var scene = SceneOf("no policy");
        foreach (var line in old is null ? s_bulk : s_bulk[1..])
        {
            scene.Write(old is null ? WriteOperation.Delete("shop/a") : WriteOperation.Put("shop/a", old));
            var run = await RunAsync(scene, line, isTerminal);
            (run.Code, Said(run)).ShouldBe((0, ""), line);
            run.Out.ShouldNotContain("To undo");
        }
    }

    [Test]
    public async Task A_command_that_names_its_key_passes([Values("no policy", "level 7")] string cause)
    {
        await using var scene = SceneOf(cause);
        string[] lines =
        [
            "put shop/a 1", "put shop/a 1 --fast", "delete shop/a",
            "snapshot restore DIR/snapshot --key shop/a --overwrite",
        ];
        foreach (var line in lines)
        {
            scene.Put("shop/a", s_large);
            var run = await RunAsync(scene, line, isTerminal: true);
            (run.Code, Said(run), scene.ValueOf("shop/a") == s_large).ShouldBe((0, "", false), line);
            run.Out.ShouldNotContain("To undo");
        }
    }

    [Test]
    public async Task A_program_is_never_refused([Values] bool isTerminal)
    {
        await using var scene = SceneOf("no policy");
        scene.Gateway.Variables["KVCTL_MANUAL"] = "false";
        foreach (var line in s_bulk[..3])
        {
            scene.Put("shop/a", "old");
            var run = await RunAsync(scene, line, isTerminal);
            (run.Code, Said(run), scene.ValueOf("shop/a") == "old").ShouldBe((0, "", false), line);
        }
    }

    [Test]
    public async Task Each_of_these_commands_has_an_undo_by_default()
    {
        await using var scene = SceneOf("default");
        foreach (var line in s_bulk)
        {
            scene.Put("shop/a", s_large);
            var undo = UndoScene.UndoOf((await RunAsync(scene, line, isTerminal: true)).Out);
            (scene.ValueOf("shop/a") == s_large).ShouldBeFalse(line);
            ((await scene.RunAsync(undo)).Code, scene.ValueOf("shop/a") == s_large).ShouldBe((0, true), line);
        }
    }

    [Test]
    [Slow]
    public async Task An_import_of_too_many_keys_is_refused_if_its_last_record_replaces_a_value()
    {
        await using var scene = SceneOf("default");
        var lines = Enumerable.Range(0, ChangeStamp.MaxKeys + 5).Select(n => $$"""{"key":"n/{{n}}","value":"new"}""");
        var file = scene.FileWith(string.Join('\n', lines));
        scene.Put($"n/{ChangeStamp.MaxKeys + 4}", "old");

        var run = await scene.RunAsync("import", file);

        (run.Code, scene.ValueOf("n/0")).ShouldBe((2, null));
        run.Error.ShouldContain("more than 100,000 keys");
    }

    [Test]
    [Slow]
    public async Task A_deletion_of_too_many_keys_writes_no_history()
    {
        await using var scene = SceneOf("default");
        foreach (var some in Enumerable.Range(0, ChangeStamp.MaxKeys + 1).Chunk(1_000))
            scene.Write([.. some.Select(n => WriteOperation.Put($"{{n}}/{n}", "v"))]);
        (await scene.RunAsync("delete", "--prefix", "{n}/")).Code.ShouldBe(2);

        var run = await scene.RunAsync("delete", "--prefix", "{n}/", "--yes");

        (run.Code, scene.ValueOf("{n}/0")).ShouldBe((0, null), run.Error);
        (await scene.Histories.ReadAsync("{n}/0"u8.ToArray())).Changes.ShouldNotContain(
            change => change.Kind == RecordedChangeKind.Delete);
    }

    [Test]
    [Slow]
    public async Task A_pipe_that_is_too_long_to_compare_needs_an_empty_target()
    {
        await using var scene = SceneOf("default");
        scene.Gateway.Piped = """{"key":"a","value":"new"}""" + new string('\n', ImportInput.MaxPipedBytes);
        (await scene.RunAsync("import", "-", "--prefix", "shop/")).Code.ShouldBe(0);
        scene.Put("shop/a", "old");

        var run = await scene.RunAsync("import", "-", "--prefix", "shop/");

        (run.Code, scene.ValueOf("shop/a")).ShouldBe((2, "old"));
        run.Error.ShouldContain("too long to compare");
    }

    [Test]
    public async Task A_rollback_names_the_keys_that_programs_have_written_since([Values] bool isWrittenSince)
    {
        await using var scene = SceneOf("default");
        await scene.RunAsync("put", "shop/mode", "on");
        scene.Put("shop/price", "10");
        var time = scene.Mark();
        await scene.RunAsync("put", "shop/mode", "off");
        scene.Lock("shop/lock");
        if (isWrittenSince) scene.Put("shop/price", "0");

        var run = await scene.RunAsync("rollback", "--prefix", "shop/", "--to", time);

        (run.Code, scene.ValueOf("shop/mode")).ShouldBe((isWrittenSince ? 10 : 0, "on"), run.Error);
        run.Error.Contains("a program has written 'shop/price'", StringComparison.Ordinal).ShouldBe(isWrittenSince);
    }

    [TestCase("rollback --prefix PREFIX --to TIME")]
    [TestCase("history purge --prefix PREFIX")]
    public async Task A_prefix_is_refused_only_if_the_command_changes_a_neighbour(string line)
    {
        await using var scene = SceneOf("default");
        string[] keys = ["user/4/name", "user/42/name", "team/7/name", "user/5/name"];
        foreach (var key in keys) await scene.RunAsync("put", key, "old");
        line = line.Replace("TIME", scene.Mark(), StringComparison.Ordinal);
        foreach (var key in keys) await scene.RunAsync("put", key, "new");

        var refused = await RunAsync(scene, With("user/4"));
        refused.Code.ShouldBe(2);
        refused.Error.ShouldContain("also covers 'user/42/name'");
        foreach (var prefix in (string[])["user/4/", "team/7", "user/4 --yes"])
            (await RunAsync(scene, With(prefix))).Code.ShouldBe(0, prefix);
        (await RunAsync(scene, With("user/5 --yes"), isTerminal: true)).Code.ShouldBe(0);

        string With(string prefix) => line.Replace("PREFIX", prefix, StringComparison.Ordinal);
    }

    [Test]
    public async Task The_manual_policy_does_not_replace_a_history_of_all_keys_unasked()
    {
        await using var scene = SceneOf("default");
        foreach (var policy in (string[])["--all", "--manual", "--all", "--all --keep 30"])
            (await RunAsync(scene, $"history enable {policy}", isTerminal: true)).Code.ShouldBe(0, policy);
        foreach (var value in (string[])["1", "2"]) scene.Put("shop/a", value);

        var run = await RunAsync(scene, "history enable --manual");

        (run.Code, run.Error.Contains("deletes past values", StringComparison.Ordinal)).ShouldBe((2, true));
        (await RunAsync(scene, "history enable --manual --yes")).Code.ShouldBe(0);
    }

    private static UndoScene SceneOf(string cause)
    {
        var scene = cause switch
        {
            "no policy" => new UndoScene(prefix: ""),
            "level 7" => UndoScene.Manual(SimCluster.SmallOptions with { FeatureLevel = 7 }),
            "no room" => UndoScene.Manual(SimCluster.SmallOptions with { HistoryBytes = 256 << 10 }),
            _ => UndoScene.Manual(),
        };
        scene.Put("source/a", "1");
        File.WriteAllText($"{scene.Folder}/env", "a=1");
        File.WriteAllText($"{scene.Folder}/records", """{"key":"shop/a","value":"1"}""");
        File.WriteAllBytes($"{scene.Folder}/snapshot", SampleSnapshots.Link(1, 0, 1_000, ("shop/a", "1")));
        scene.Gateway.Answer = "";
        return scene;
    }

    /// <summary>Returns the messages without the progress bar's control sequences.</summary>
    private static string Said(CtlRun run) => run.Error.Replace(ProgressBar.ClearLine, "", StringComparison.Ordinal);

    private static Task<CtlRun> RunAsync(UndoScene scene, string line, bool isTerminal = false) =>
        scene.Gateway.RunAsync(isTerminal, line.Replace("DIR", scene.Folder, StringComparison.Ordinal).Split(' '));
}
