using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.Protocol.Snapshots;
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

    private static async Task<string> SaveAsync(UndoScene scene)
    {
        var path = Path.Combine(scene.Folder, "snapshot");
        await File.WriteAllBytesAsync(path, SnapshotFiles.Link(1, 0, 1_000, [.. s_keys.Select(key => (key, "saved"))]));
        return path;
    }
}
