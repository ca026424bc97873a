using KvStore.Protocol.Messages;
using KvStore.Tests.Simulation;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>An atomic batch counts only the keys that it changes, but an undo needs all of those.</summary>
[Parallelizable]
internal sealed class UndoOfBatchTests
{
    [Test]
    public async Task A_missing_key_does_not_block_it(
        [Values("--strong", "--fast")] string mode, [Values] bool isManual)
    {
        await using var scene = isManual ? UndoScene.Manual() : new UndoScene();
        var id = await BatchAsync(scene, mode);
        scene.Put("{shop}/c", "later");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((0, "old old later"));
    }

    [Test]
    public async Task A_purged_or_unrecorded_key_blocks_it([Values] bool isPurged)
    {
        await using var scene = isPurged ? UndoScene.Manual() : new UndoScene("{shop}/a");
        var id = await BatchAsync(scene);
        if (isPurged) await scene.RunAsync("history", "purge", "{shop}/b");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((5, "new - -"));
    }

    [Test]
    public async Task A_batch_that_is_sent_again_stays_one_command()
    {
        await using var scene = UndoScene.Manual();
        scene.Gateway.Author = new Author(AuthorKind.Token, "person", "host");
        var id = await BatchAsync(scene);
        (scene.WritesManually, scene.Stamp) = (true, scene.Gateway.LastStamp);
        scene.Write(
            WriteOperation.Put("{shop}/a", "new"),
            WriteOperation.Delete("{shop}/b"), WriteOperation.Delete("{shop}/c"));
        (await scene.RunAsync("undo", id, "--prefix", "{shop}/a")).Error.ShouldContain("found 1 of 2 keys");
        ((await scene.RunAsync("undo", id)).Code, Values(scene)).ShouldBe((0, "old old -"));
    }

    [Test]
    public async Task A_leased_key_does_not_make_a_part_of_a_deletion_look_whole()
    {
        await using var scene = UndoScene.Manual();
        scene.Cluster.PartitionOf("{shop}/a").ShouldNotBe(scene.Cluster.PartitionOf("{mail}/a"));
        foreach (var key in (string[])["{shop}/a", "{mail}/a"]) scene.Put(key, "old");
        scene.Lock("{shop}/lock");
        var id = UndoScene.UndoOf((await scene.RunAsync("delete", "--prefix", "{")).Out)[1];
        (await scene.RunAsync("undo", id, "--prefix", "{shop}/")).Error.ShouldContain("found 1 of 2 keys");
    }

    private static async Task<string> BatchAsync(UndoScene scene, string mode = "--strong")
    {
        foreach (var name in "ab") scene.Put($"{{shop}}/{name}", "old");
        var file = scene.FileWith("""
            {"op":"put","key":"{shop}/a","value":"new"}
            {"op":"delete","key":"{shop}/b"}
            {"op":"delete","key":"{shop}/c"}
            """);
        (await scene.RunAsync("batch", $"@{file}", mode)).Code.ShouldBe(0);
        scene.Wait(500);
        return scene.Gateway.LastStamp!.Value.Id;
    }

    private static string Values(UndoScene scene) =>
        string.Join(' ', "abc".Select(name => scene.ValueOf($"{{shop}}/{name}") ?? "-"));
}
