using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.SnapshotFiles;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Backup;

[Parallelizable]
internal sealed class PrefixRestoreTests
{
    private static readonly string[] s_keys = ["shop/a", "shop/b", "shop/c", "shop/d"];

    [TestCase(2, "needs --merge", "--prefix", "shop/")]
    [TestCase(2, "would cover all keys", "--prefix", "", "--overwrite")]
    [TestCase(2, "--key is empty", "--key", "", "--overwrite")]
    [TestCase(5, "has no key that begins with 'mail/'", "--prefix", "mail/", "--overwrite")]
    public async Task A_doubtful_restore_changes_nothing(int code, string message, params string[] options)
    {
        await using var scene = new UndoScene();
        var path = await SaveAsync(scene);
        scene.Put("mail/a", "live");

        var run = await scene.RunAsync(["snapshot", "restore", path, .. options]);

        run.Error.ShouldContain(message);
        (run.Code, scene.ValueOf("mail/a"), scene.ValueOf("shop/a")).ShouldBe((code, "live", null));
    }

    [Test]
    public async Task A_restore_that_fails_half_way_says_so_and_a_repeat_finishes_it()
    {
        await using var scene = new UndoScene();
        string[] restore = ["snapshot", "restore", await SaveAsync(scene), "--prefix", "shop/", "--overwrite"];
        var (writes, refusal) = (0, new ErrorReply { Code = KvError.Unauthorized, Message = "revoked" });
        scene.Gateway.BeforeWrite = () => writes++ == 0 ? null : ScriptedReply.Of(FrameType.Error, refusal.Encode);

        var first = await scene.RunAsync(restore);

        first.Error.ShouldContain("only a part of the prefix is restored");
        first.Error.ShouldNotContain("not applied");
        first.Code.ShouldNotBe(0);
        s_keys.Count(key => scene.ValueOf(key) is null).ShouldBeInRange(1, s_keys.Length - 1);

        scene.Gateway.BeforeWrite = null;
        (await scene.RunAsync(restore)).Code.ShouldBe(0);
        s_keys.Select(scene.ValueOf).ShouldAllBe(value => value == "saved");
    }

    [TestCase("--key", "shop/a")]
    [TestCase("--key", "shop/a", "--plan")]
    [TestCase("--prefix", "shop/")]
    [TestCase]
    public async Task A_merge_that_keeps_another_value_is_not_done(params string[] options)
    {
        await using var scene = new UndoScene();
        string[] merge = ["snapshot", "restore", await SaveAsync(scene), "--merge", .. options];
        scene.Put("shop/a", "damaged");

        var run = await scene.RunAsync(merge);

        (run.Code, scene.ValueOf("shop/a")).ShouldBe((10, "damaged"), run.Error);
        (run.Out + run.Error).ShouldContain("--overwrite");
        scene.Put("shop/a", "saved");
        (await scene.RunAsync(merge)).Code.ShouldBe(0);
    }

    [TestCase("damaged", 10)]
    [TestCase("saved", 0)]
    public async Task A_whole_merge_compares_records_with_a_ttl(string value, int code)
    {
        await using var scene = new UndoScene();
        var path = Path.Combine(scene.Folder, "snapshot");
        var record = ("session"u8.ToArray(), "saved"u8.ToArray(), 1UL, scene.LogMs + UndoScene.HourMs);
        await File.WriteAllBytesAsync(path, SampleSnapshots.Write([[SampleSnapshots.Records(record)]]));
        scene.Put("session", value, ttlMs: UndoScene.HourMs);

        var run = await scene.RunAsync("snapshot", "restore", path, "--merge");

        run.Code.ShouldBe(code, run.Out + run.Error);
    }

    [Test]
    public async Task A_merge_does_not_restore_a_key_that_a_program_holds()
    {
        await using var scene = new UndoScene();
        scene.Lock("shop/a");

        var run = await scene.RunAsync("snapshot", "restore", await SaveAsync(scene), "--key", "shop/a", "--merge");

        run.Code.ShouldBe(10);
        run.Error.ShouldContain("has a lease");
    }

    [TestCase(false, "--overwrite")]
    [TestCase(true, "--overwrite")]
    [TestCase(false, "--overwrite", "--plan")]
    public async Task A_prefix_that_would_change_a_neighbour_needs_yes(bool isTerminal, params string[] options)
    {
        await using var scene = new UndoScene();
        string[] restore = ["snapshot", "restore", await SaveAsync(scene), "--prefix", "shop/a", .. options];
        scene.Put("shop/ab", "live");

        var run = await scene.Gateway.RunAsync(isTerminal, restore);

        (run.Code, scene.ValueOf("shop/a"), scene.ValueOf("shop/ab")).ShouldBe((2, null, "live"));
        run.Error.ShouldMatch("(?s)also covers 'shop/ab'.*--key.*--yes");
        (await scene.RunAsync([.. restore, "--yes"])).Code.ShouldBe(0);
    }

    [TestCase(true, "shop", "shop/ab", "--overwrite")]
    [TestCase(false, "shop/a", "shop/a/1", "--overwrite")]
    [TestCase(false, "shop/a", "shop/ab", "--merge")]
    public async Task A_prefix_that_changes_no_neighbour_is_restored(
        bool isTerminal, string prefix, string other, string mode)
    {
        await using var scene = UndoScene.Manual();
        scene.Put(other, "live");
        string[] restore = ["snapshot", "restore", await SaveAsync(scene), "--prefix", prefix, mode];

        var run = await scene.Gateway.RunAsync(isTerminal, restore);

        (run.Code, scene.ValueOf("shop/a")).ShouldBe((0, "saved"), run.Error);
    }

    private static async Task<string> SaveAsync(UndoScene scene)
    {
        var path = Path.Combine(scene.Folder, "snapshot");
        await File.WriteAllBytesAsync(path, SampleSnapshots.Link(1, 0, 1_000, [.. s_keys.Select(key => (key, "saved"))]));
        return path;
    }
}
