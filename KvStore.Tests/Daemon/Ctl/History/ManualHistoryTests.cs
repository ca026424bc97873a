using KvStore.Daemon.Ctl.Shared.Plans;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>The history that a new cluster has: all keys, but only their manual changes.</summary>
[Parallelizable]
internal sealed class ManualHistoryTests
{
    [Test]
    public async Task A_deleted_prefix_returns_by_a_rollback_and_keys_of_programs_stay()
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "abc") scene.Put($"shop/{name}", "old");
        var time = scene.Mark();
        await scene.RunAsync("delete", "--prefix", "shop/");
        scene.Put("shop/b", "program");
        scene.Put("shop/d", "program");

        var run = await scene.RunAsync("rollback", "--prefix", "shop/", "--to", time);

        run.Code.ShouldBe(10, run.Error);
        run.Error.ShouldContain("a program has written 'shop/b' since");
        "abcd".Select(name => scene.ValueOf($"shop/{name}")).ShouldBe(["old", "program", "old", "program"]);
    }

    [Test]
    public async Task A_sync_into_the_wrong_prefix_has_its_message_and_prints_its_undo()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("{shop}/kept", "old");
        scene.Wait(100);
        var sync = await scene.RunAsync("sync", scene.FileWith("WRONG=1"), "{shop}/", "--prune", "--message", "commit 1a2b");

        (await scene.RunAsync("history", "show", "--prefix", "{shop}/")).Out.ShouldContain("operator (admin) from kvctl: commit 1a2b");
        (await scene.RunAsync(UndoOf(sync))).Code.ShouldBe(0);
        (scene.ValueOf("{shop}/kept"), scene.ValueOf("{shop}/WRONG")).ShouldBe(("old", null));
    }

    [Test]
    public async Task The_printed_undo_has_no_backslash_which_fish_would_read_as_an_escape()
    {
        await using var scene = UndoScene.Manual();
        foreach (var prefix in (string[])[@"dom\\x/", @"dom\", "it's/", "a\u202e/"])
        {
            scene.Put($"{prefix}k", "old");
            var undo = UndoOf(await scene.RunAsync("delete", "--prefix", prefix));
            undo.ShouldContain("--key-base64");
            (await scene.RunAsync(undo)).Code.ShouldBe(0);
            scene.ValueOf($"{prefix}k").ShouldBe("old");
        }
    }

    [Test]
    public async Task A_second_rollback_says_that_it_undoes_the_first()
    {
        await using var scene = UndoScene.Manual();
        scene.Enable("all/");
        foreach (var (key, values) in ((string, string)[])[("k", "bad good bad"), ("all/k", "good bad"), ("new", "bad")])
        {
            foreach (var value in values.Split(' ')) await scene.RunAsync("put", key, value);
            (await scene.RunAsync("rollback", key)).Error.ShouldBeEmpty();
            var second = await scene.RunAsync("rollback", key);
            second.Error.ShouldContain("this undoes a rollback");
            (second.Code, scene.ValueOf(key)).ShouldBe((0, "bad"));
        }
    }

    [Test]
    public async Task An_import_of_a_small_file_is_undone()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("{shop}/A", "old");
        var time = scene.Mark();
        await scene.RunAsync("import", scene.FileWith("A=wrong\nB=wrong"), "--format", "env", "--prefix", "{shop}/");

        (await scene.RunAsync("rollback", "--prefix", "{shop}/", "--to", time)).Code.ShouldBe(0);
        (scene.ValueOf("{shop}/A"), scene.ValueOf("{shop}/B")).ShouldBe(("old", null));
    }

    [TestCase("AGE-SECRET-KEY-1hunter2")]
    [TestCase("postgres://shop:hunter2@db/shop")]
    [TestCase("A=1\nDB_PASSWORD=hunter2")]
    public async Task A_terminal_masks_a_secret_under_any_key(string secret)
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "k", secret);
        await scene.RunAsync("put", "k", "new");
        foreach (var words in (string[][])[["history", "show", "k", "--diff"], ["rollback", "k", "--plan"]])
        {
            var shown = (await scene.Gateway.RunAsync(isTerminal: true, words)).Out;
            shown.ShouldContain(SecretKeys.Mask);
            shown.ShouldNotContain("hunter2");
        }
    }

    [Test]
    public async Task A_gap_is_shown_and_no_read_guesses_within_it()
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "k", "first");
        var inGap = scene.Mark();
        scene.Put("k", "program");
        var afterGap = scene.Mark();
        await scene.RunAsync("put", "k", "second");

        var changes = (await scene.RunAsync("history", "show", "k", "--json")).Documents;
        changes.Select(change => change.GetProperty("by").GetString()).ShouldBe(
            ["operator (admin) from kvctl", "a program (not recorded)", "operator (admin) from kvctl"]);
        (await scene.RunAsync("get", "k", "--at", inGap)).Code.ShouldBe(5);
        (await scene.RunAsync("get", "k", "--at", afterGap)).Out.Trim().ShouldBe("program");
        (await scene.RunAsync("rollback", "k")).Code.ShouldBe(0);
        scene.ValueOf("k").ShouldBe("program");
    }

    [Test]
    public async Task Programs_large_imports_and_counters_leave_no_history_and_old_clients_see_no_policy()
    {
        await using var scene = UndoScene.Manual();
        var time = scene.Mark();
        scene.Put("k", "program");
        await scene.RunAsync("add", "n");
        await scene.RunAsync("import", scene.FileWith($$"""{"key":"i","value":"{{new string('v', 300_000)}}"}"""));
        scene.ValueOf("i")!.Length.ShouldBe(300_000);
        (await BytesAsync(scene)).ShouldBe(0);
        (await scene.RunAsync("rollback", "k")).Code.ShouldBe(2);
        var rollback = await scene.RunAsync("rollback", "--prefix", "i", "--to", time);
        (rollback.Code, rollback.Error.Contains("imports and the writes of programs", StringComparison.Ordinal)).ShouldBe((2, true));

        await scene.RunAsync("put", "k", "manual");
        var old = new KeyHistoryRequest(HistoryScope.Prefix, "k"u8.ToArray()) { Partition = scene.Cluster.PartitionOf("k").Value };
        var reply = KeyHistoryReply.Decode(scene.Cluster.BodyOf(scene.Cluster.Send(1, FrameType.KeyHistory, old.Encode)));
        (reply.Policies.IsEmpty, reply.Keys.Count).ShouldBe((true, 0));
    }

    [Test]
    [Slow]
    public async Task An_ordinary_policy_wins_and_its_end_deletes_its_past_values()
    {
        await using var scene = UndoScene.Manual();
        await scene.RunAsync("put", "shop/k", "one");
        await scene.RunAsync("put", "shop/k", "two");
        (await scene.RunAsync("history", "enable", "shop/")).Error.ShouldBeEmpty();
        scene.Put("shop/k", "three");
        (await scene.RunAsync("rollback", "shop/k")).Code.ShouldBe(0);
        scene.ValueOf("shop/k").ShouldBe("two");

        await scene.RunAsync("history", "disable", "shop/");
        (await scene.RunAsync("history", "show", "shop/k")).Out.ShouldNotContain("three");
        (await scene.RunAsync("history", "disable", "--all")).Out.ShouldContain("The policy of manual changes still applies");
        (await scene.RunAsync("history", "disable", "--manual")).Code.ShouldBe(0);
        scene.Wait(7_000);
        (await BytesAsync(scene)).ShouldBe(0);
    }

    [TestCase(1)]
    [TestCase(2_000)]
    [Slow]
    public async Task Manual_changes_stay_within_the_limit_and_push_out_no_ordinary_ones(int keys)
    {
        const int Limit = 256 << 10;
        await using var scene = new UndoScene("kept/", options: SimCluster.SmallOptions with { HistoryBytes = Limit });
        scene.EnableManual();
        var time = scene.Mark();
        for (var i = 0; i < 40; i++) scene.Put($"kept/{i}", new string('k', 5_000));
        for (var i = 0; i < 2_000; i += 50)
        {
            var puts = Enumerable.Range(i, 50).Select(n => WriteOperation.Put($"{{t{i % 7}}}{n % keys}", new string('m', 1_000)));
            scene.Cluster.BodyOf(scene.SendManual(1, WriteMode.Strong, [.. puts]));
            scene.Wait(200);
        }

        scene.Wait(12_000);
        (await BytesAsync(scene)).ShouldBeInRange(200_000, 3 * Limit);
        var plan = await scene.RunAsync("rollback", "--prefix", "kept/", "--to", time, "--plan");
        plan.Out.ShouldContain("deleted: 40", customMessage: plan.Error);
    }

    [Test]
    public async Task A_terminal_masks_secrets_and_a_purge_of_the_prefix_drops_them()
    {
        await using var scene = UndoScene.Manual();
        foreach (var key in new[] { "app/DB_PASSWORD", "app/env/DB_PASSWORD" })
        {
            scene.Put(key, "hunter2");
            await scene.RunAsync("put", key, "new");
        }

        string[] show = ["history", "show", "--prefix", "app/", "--diff"];
        (await scene.Gateway.RunAsync(isTerminal: true, show)).Out.ShouldNotContain("hunter2");
        (await scene.Gateway.RunAsync(isTerminal: true, "rollback", "app/DB_PASSWORD", "--plan")).Out.ShouldNotContain("hunter2");
        (await scene.Gateway.RunAsync(isTerminal: true, [.. show, "--show-secrets"])).Out.ShouldContain("hunter2");
        (await scene.RunAsync(show)).Out.ShouldNotContain("hunter2");
        (await scene.RunAsync("rollback", "app/DB_PASSWORD", "--plan", "--diff")).Out.ShouldContain(SecretKeys.Mask);
        (await scene.RunAsync([.. show, "--json"])).Out.ShouldContain("hunter2");
        show = [.. show, "--show-secrets"];
        (await scene.RunAsync(show)).Out.ShouldContain("hunter2");

        (await scene.RunAsync("history", "purge", "--prefix", "app/")).Out.ShouldMatch("deleted: 2.\nCopies remain in backups.*\nCurrent values stay");
        (await scene.RunAsync(show)).Out.ShouldNotContain("hunter2");
        (await scene.RunAsync("history", "purge", "--prefix", "app/")).Code.ShouldBe(2);
    }

    [TestCase("shop/env/DB_PASSWORD", true)]
    [TestCase("shop/secrets/mail", true)]
    [TestCase("shop/env/STRIPE_API_KEY", true)]
    [TestCase("tls/server.pem", true)]
    [TestCase("shop/monkey", false)]
    [TestCase("shop/token/lifetime", false)]
    public void A_key_looks_like_a_secret_by_its_name(string key, bool isSecret) =>
        SecretKeys.Matches(System.Text.Encoding.UTF8.GetBytes(key)).ShouldBe(isSecret);

    private static string[] UndoOf(CtlRun run) => UndoScene.UndoOf(run.Out);

    private static async Task<long> BytesAsync(UndoScene scene) =>
        long.Parse((await scene.RunAsync("history", "list", "--json")).Documents.Single().GetProperty("bytes").GetString()!);
}
