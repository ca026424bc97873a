using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>`kvctl undo`, and the commands that print it.</summary>
[Parallelizable]
internal sealed class UndoByIdTests
{
    [Test]
    public async Task It_reverts_one_command_can_be_repeated_and_has_an_undo_itself()
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "ab") scene.Put($"shop/{name}", "old", ttlMs: UndoScene.HourMs);
        scene.Lock("shop/lock");
        var expiry = scene.Read("shop/a").ExpiresAtMs;
        var undo = UndoScene.UndoOf((await scene.RunAsync("delete", "--prefix", "shop/")).Out);
        scene.Wait(10);
        await scene.RunAsync("put", "shop/c", "fix");

        (await scene.RunAsync("undo")).Out.ShouldMatch($"put 'shop/c'\n{undo[1]} .* operator .* deleted 2 keys under 'shop/'\n");
        (await scene.RunAsync([.. undo, "--plan", "--json"])).Document.GetProperty("change_id").GetString().ShouldBeNull();
        scene.ValueOf("shop/a").ShouldBeNull();
        var run = await scene.RunAsync(undo);
        (run.Code, scene.Read("shop/a").ExpiresAtMs, Values(scene)).ShouldBe((0, expiry, "old old fix"), run.Error);
        (await scene.RunAsync("undo", undo[1])).Out.ShouldBe("Records added: 0, replaced: 0, deleted: 0, kept: 2.\n");
        ((await scene.RunAsync(UndoScene.UndoOf(run.Out))).Code, Values(scene)).ShouldBe((0, "- - fix"));
    }

    [Test]
    public async Task A_later_change_stops_it_and_two_commands_are_undone_in_turn()
    {
        await using var scene = UndoScene.Manual();
        var first = await IdAsync(scene, "sync", scene.FileWith("a=1\nb=1"), "shop/");
        var second = await IdAsync(scene, "put", "shop/a", "2");

        var refused = await scene.RunAsync("undo", first);
        (refused.Code, Values(scene)).ShouldBe((4, "2 1 -"));
        refused.Error.ShouldMatch($"(?s)'shop/a' has changed since that command, last by operator.*{second}.*--skip-incomplete");
        ((await scene.RunAsync("undo", first, "--skip-incomplete")).Code, Values(scene)).ShouldBe((10, "2 - -"));
        foreach (var id in (string[])[second, first]) (await scene.RunAsync("undo", id)).Code.ShouldBe(0);
        Values(scene).ShouldBe("- - -");
    }

    [Test]
    public async Task An_id_that_is_unknown_incomplete_or_reused_changes_nothing()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        var id = await IdAsync(scene, "sync", scene.FileWith("a=1\nb=1"), "shop/");
        await RefusesAsync(2, "kvctl rollback KEY", "shop/a");
        await RefusesAsync(2, "--plan needs ID", "--plan");
        await RefusesAsync(5, "found no change with the id 0123456789ab", "0123456789ab");
        await RefusesAsync(5, "found 1 of 2 keys", id, "--prefix", "shop/a");
        await scene.RunAsync("history", "purge", "shop/a");
        await RefusesAsync(5, "found 1 of 2 keys", id);
        (scene.WritesManually, scene.Stamp) = (true, new ChangeStamp(id, 2));
        scene.Put("other", "forged");
        await RefusesAsync(5, "several commands have used the id", id);

        async Task RefusesAsync(int code, string message, params string[] words)
        {
            var run = await scene.RunAsync(["undo", .. words]);
            run.Error.ShouldContain(message);
            (run.Code, Values(scene)).ShouldBe((code, "1 1 -"));
        }
    }

    [Test]
    public async Task A_key_that_a_command_has_written_twice_gets_its_value_from_before_both()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        (scene.WritesManually, scene.Stamp) = (true, ChangeStamp.For(keys: 1));
        foreach (var value in (string[])["1", new('v', RecordedChange.MaxValueBytes + 1)]) scene.Put("shop/a", value);
        ((await scene.RunAsync("undo", scene.Stamp!.Value.Id)).Code, Values(scene)).ShouldBe((0, "old - -"));
    }

    [Test]
    public async Task A_deletion_leaves_a_record_that_has_replaced_a_leased_one_which_it_did_not_count()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        foreach (var name in "bc") scene.Lock($"shop/{name}");
        scene.Gateway.Meanwhile = () => scene.Put("shop/b", "program");
        var id = await IdAsync(scene, "delete", "--prefix", "shop/");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((0, "old program -"));
    }

    [Test]
    public async Task A_missing_key_does_not_block_the_undo_of_a_delete()
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "ac") scene.Put($"shop/{name}", "old");
        var id = await IdAsync(scene, "delete", "shop/a", "shop/b", "shop/c", "shop/a");
        Values(scene).ShouldBe("- - -");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((0, "old - old"));
    }

    [Test]
    public async Task An_import_of_absent_keys_counts_and_writes_only_those([Values] bool isDeletedMeanwhile)
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        if (isDeletedMeanwhile) scene.Gateway.Meanwhile = () => scene.Write(WriteOperation.Delete("shop/a"));
        var kept = isDeletedMeanwhile ? "-" : "old";
        var file = scene.FileWith("a=1\nb=1\nc=1");
        var run = await scene.RunAsync("import", file, "--format", "env", "--prefix", "shop/", "--if-absent");
        run.Out.ShouldNotContain("--skip-incomplete");
        Values(scene).ShouldBe($"{kept} 1 1");
        ((await scene.RunAsync(UndoScene.UndoOf(run.Out))).Code, Values(scene)).ShouldBe((0, $"{kept} - -"));
    }

    [Test]
    public async Task A_small_load_has_an_undo([Values("pipe", "restore", "batch")] string source)
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "good");
        var id = await IdAsync(scene, Load(scene, source, "bad"));
        scene.ValueOf("shop/a").ShouldBe("bad");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((0, "good - -"));
    }

    [Test]
    public async Task A_large_load_has_an_undo_if_it_replaces_a_value([Values("pipe", "restore")] string source)
    {
        await using var scene = UndoScene.Manual();
        var words = Load(scene, source, new string('v', 300_000));
        var first = await scene.RunAsync(words);
        (first.Code, first.Error, scene.Gateway.LastStamp).ShouldBe((0, "", null));

        scene.Put("shop/a", "good");
        var undo = UndoScene.UndoOf((await scene.RunAsync(words)).Out);
        scene.ValueOf("shop/a")!.Length.ShouldBe(300_000);
        ((await scene.RunAsync(undo)).Code, Values(scene)).ShouldBe((0, "good - -"));
    }

    [Test]
    public async Task An_interrupted_command_names_the_undo_of_its_part()
    {
        await using var scene = UndoScene.Manual();
        var writes = 0;
        scene.Gateway.BeforeWrite = () => writes++ != 1 ? null
            : ScriptedReply.Of(FrameType.Error, new ErrorReply { Code = KvError.Unauthorized, Message = "revoked" }.Encode);
        var sync = await scene.RunAsync("sync", scene.FileWith("a=1\nb=1\nc=1"), "shop/");

        var id = scene.Gateway.LastStamp!.Value.Id;
        sync.Error.ShouldContain($"kvctl undo {id} --prefix 'shop/' --skip-incomplete");
        (await scene.RunAsync("undo", id)).Code.ShouldBe(5);
        ((await scene.RunAsync("undo", id, "--skip-incomplete")).Code, Values(scene)).ShouldBe((10, "- - -"));
    }

    private static string[] Load(UndoScene scene, string source, string value)
    {
        if (source == "restore")
        {
            var path = Path.Combine(scene.Folder, "snapshot");
            File.WriteAllBytes(path, SampleSnapshots.Link(1, 0, 1_000, ("shop/a", value)));
            return ["snapshot", "restore", path, "--prefix", "shop/", "--overwrite"];
        }

        var line = $$"""{{{(source == "batch" ? "\"op\":\"put\"," : "")}}"key":"shop/a","value":"{{value}}"}""";
        scene.Gateway.Piped = $"{line}\n{line}\n";
        return [source == "batch" ? "batch" : "import", "-"];
    }

    private static string Values(UndoScene scene) => string.Join(' ', "abc".Select(name => scene.ValueOf($"shop/{name}") ?? "-"));

    private static async Task<string> IdAsync(UndoScene scene, params string[] words)
    {
        var run = await scene.RunAsync(words);
        run.Code.ShouldBe(0, run.Error + run.Out);
        return scene.Gateway.LastStamp!.Value.Id;
    }
}
