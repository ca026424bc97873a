using System.Text;
using KvStore.Core.Node.Runtime;
using KvStore.Protocol.Messages;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>The commands that undo mistakes make none of their own, and do not claim what they have not done.</summary>
[Parallelizable]
internal sealed class UndoCommandTests
{
    [Test]
    public async Task A_key_whose_old_record_has_expired_stays_and_the_rollback_fails()
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/k", "old", ttlMs: 5_000);
        var time = scene.Mark();
        foreach (var key in (string[])["{shop}/k", "{shop}/junk"]) scene.Put(key, "live");
        scene.Wait(6_000);

        var one = await scene.RunAsync("rollback", "{shop}/k");
        one.Code.ShouldBe(5);
        var revision = one.Error.Split("--at ")[1].Split('\'')[0];
        (await scene.RunAsync("get", "{shop}/k", "--at", revision)).Out.ShouldBe("old\n");
        var all = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--json");
        (all.Code, all.Document.GetProperty("skipped").GetString()).ShouldBe((10, "1"));
        (scene.ValueOf("{shop}/k"), scene.ValueOf("{shop}/junk")).ShouldBe(("live", null));
    }

    [Test]
    public async Task A_saved_record_that_has_expired_deletes_nothing([Values("--key", "--prefix")] string option)
    {
        await using var scene = new UndoScene();
        var path = Path.Combine(scene.Folder, "snapshot");
        await File.WriteAllBytesAsync(path, SampleSnapshots.Write([[SampleSnapshots.Records(("k/"u8.ToArray(), [1], 1, scene.LogMs - 1))]]));
        scene.Put("k/", "live");

        var run = await scene.RunAsync("snapshot", "restore", path, option, "k/", "--overwrite");
        run.Error.ShouldContain("the old record of 'k/' has expired by now");
        (run.Code, scene.ValueOf("k/")).ShouldBe((10, "live"));
    }

    [Test]
    public async Task A_restore_writes_only_what_it_has_shown()
    {
        await using var scene = UndoScene.Manual();
        foreach (var key in (string[])["shop/a", "shop/b", "shop/junk"]) scene.Put(key, "wrong");
        var path = Path.Combine(scene.Folder, "snapshot");
        await File.WriteAllBytesAsync(path, SampleSnapshots.Link(1, 0, 1_000, ("shop/a", "saved"), ("shop/b", "saved")));
        scene.Gateway.Meanwhile = () => Array.ForEach(["shop/b", "shop/order"], key => scene.Put(key, "paid"));

        var run = await scene.Gateway.RunAsync(isTerminal: true, "snapshot", "restore", path, "--prefix", "shop/", "--overwrite");
        run.Error.ShouldMatch("(?s)delete  shop/junk.*Keys to delete: 1.\n.*skipped: 'shop/b' has changed");
        run.Out.ShouldStartWith("Records added: 0, replaced: 1, deleted: 1, kept: 1.");
        run.Code.ShouldBe(10);
        ((string[])["shop/a", "shop/b", "shop/junk", "shop/order"]).Select(scene.ValueOf).ShouldBe(["saved", "paid", null, "paid"]);
    }

    [Test]
    [Slow]
    public async Task A_history_keeps_all_large_values_that_a_command_removes([Values("delete", "sync", "import")] string command)
    {
        await using var scene = new UndoScene(prefix: "", options: new NodeOptions { Shards = 1 });
        var value = new string('v', 250_000);
        var keys = Enumerable.Range(0, 140).Select(n => $"{{shop}}/doc{n}").ToList();
        foreach (var some in keys.Chunk(20)) scene.Write([.. some.Select(key => WriteOperation.Put(key, value))]);
        scene.Enable("{shop}/");
        var (time, file) = (scene.Mark(), Path.Combine(scene.Folder, "other"));
        await File.WriteAllLinesAsync(file, keys.Select(key => $$"""{"key":"{{key}}","value":""}"""));

        (await scene.RunAsync(command switch
        {
            "delete" => ["delete", "--prefix", "{shop}/", "--yes"],
            "sync" => ["sync", scene.Folder, "{shop}/", "--prune", "--yes"],
            _ => ["import", file, "--yes"],
        })).Code.ShouldBe(0);
        var plan = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--plan", "--yes");
        plan.Code.ShouldBe(0, plan.Error);
        plan.Out.Split("{shop}/doc").Length.ShouldBe(141);
    }

    [Test]
    [Slow]
    public async Task One_write_above_the_limit_of_a_history_is_named_as_the_cause()
    {
        await using var scene = new UndoScene(prefix: "", options: new NodeOptions { Shards = 1 });
        var keys = Enumerable.Range(0, 280).Select(n => $"{{shop}}/doc{n}").ToList();
        foreach (var some in keys.Chunk(20)) scene.Write([.. some.Select(key => WriteOperation.Put(key, new string('v', 250_000)))]);
        scene.Enable("{shop}/");
        var time = scene.Mark();
        scene.Write([.. keys.Select(key => WriteOperation.Delete(key))]);

        var run = await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time);
        (run.Code, scene.ValueOf(keys[0])).ShouldBe((5, null));
        run.Error.ShouldContain("one write replaced or deleted more than");
    }

    [Test]
    public async Task A_purge_fails_unless_it_has_dropped_a_value()
    {
        await using var scene = new UndoScene();
        foreach (var value in (string[])["hunter2", "fine"]) scene.Put("{shop}/env/PASSWORD", value);
        scene.Put("{shop}/deleted", "hunter2");
        scene.Write(WriteOperation.Delete("{shop}/deleted"));
        scene.Put("{shop}/expired", "hunter2", ttlMs: 1_000);
        scene.Put("{shop}/current", "fine");
        scene.Wait(2_000);

        foreach (var (key, hint) in new[] { ("env/", "env/PASSWORD"), ("env", "env/PASSWORD"), ("none", "spelling"), ("current", "current value") })
        {
            var run = await scene.RunAsync("history", "purge", "{shop}/" + key);
            (run.Code, run.Out).ShouldBe((2, ""));
            run.Error.ShouldContain(hint);
        }

        (await ListAsync()).ShouldNotContain("purge");
        foreach (var key in (string[])["env/PASSWORD", "deleted", "expired"])
            (await scene.RunAsync("history", "purge", "{shop}/" + key)).Out.ShouldContain("deleted: 1.");
        (await ListAsync()).ShouldNotContain("hunter2");

        async Task<string> ListAsync() => (await scene.RunAsync("history", "show", "--prefix", "{shop}/")).Out;
    }

    [Test]
    public async Task A_folder_in_the_place_of_a_key_names_the_option_and_a_missing_history_names_the_backup()
    {
        await using var scene = new UndoScene();
        scene.Put("{shop}/config/a", "1");
        foreach (var command in (string[])["history show", "rollback"])
        {
            var run = await scene.RunAsync([.. command.Split(' '), "{shop}/config/"]);
            run.Code.ShouldBe(2);
            run.Error.ShouldContain($"kvctl {command} --prefix '{{shop}}/config/'");
        }

        (await scene.RunAsync("rollback", "other/k")).Error.ShouldMatch("(?s)snapshot restore .* --key KEY.*history enable");
    }

    [Test]
    public async Task On_a_terminal_the_history_and_a_plan_fit_80_columns()
    {
        await using var scene = new UndoScene();
        var time = scene.Mark();
        scene.Write(new WriteOperation(WriteKind.Put, "{shop}/config/mail/limits.json"u8.ToArray(), Encoding.UTF8.GetBytes($"{{\n{new string('v', 99)}")));

        var lines = (await scene.Gateway.RunAsync(isTerminal: true, "history", "show", "--prefix", "{shop}/")).Out.Split('\n');
        lines[1].ShouldMatch(@"^\d\d:\d\d:\d\d  put     \{shop}/config/mail/limits.json  \w+  \{\\nv+\.\.\.$");
        var plan = (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time, "--plan")).Out.Split('\n');
        lines.Concat(plan).ShouldAllBe(line => line.Length <= 80);
    }
}
