using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.History;

/// <summary>Jobs, programs and other tokens write beside the person who needs an undo.</summary>
[Parallelizable]
internal sealed class UndoBesideOthersTests
{
    [Test]
    public async Task The_repeated_commands_of_jobs_take_one_row_each()
    {
        await using var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        var time = scene.Mark();
        await scene.RunAsync("delete", "shop/a");
        var mistake = scene.Gateway.LastStamp!.Value.Id;
        foreach (var value in "12") await scene.RunAsync("put", "shop/b", $"{value}");
        scene.WritesManually = true;
        for (var beat = 0; beat < 50; beat++)
        {
            scene.Wait(10);
            scene.Stamp = ChangeStamp.For(keys: 1);
            scene.Put($"shop/beat{beat % 2}", $"{beat}");
        }

        var rows = (await scene.Gateway.RunAsync(isTerminal: true, "undo")).Out.Split('\n');
        rows[1].ShouldMatch($@"^{scene.Stamp!.Value.Id} .* put 'shop/beat1' \(and 19 times before\)");
        rows[3..6].ShouldContain(row => row.StartsWith(mistake, StringComparison.Ordinal));
        rows[6].ShouldContain("in a pipe");
        (await scene.RunAsync("undo")).Out.Trim().Split('\n').Length.ShouldBe(1 + 43);

        var refused = await scene.RunAsync("rollback", "--prefix", "shop/", "--to", time);
        refused.Error.ShouldMatch($"(?s)--skip-incomplete.*{mistake}");
        (refused.Code, scene.ValueOf("shop/a")).ShouldBe((5, null));
    }

    [Test]
    public async Task A_rollback_to_a_revision_replaces_the_write_of_a_program_and_has_an_undo(
        [Values("program", null)] string? written, [Values] bool isLast)
    {
        await using var scene = UndoScene.Manual();
        var words = await RollbackAsync(scene);
        scene.Write(written is null ? WriteOperation.Delete("k") : WriteOperation.Put("k", written));
        (await scene.RunAsync("rollback", "k")).Error.ShouldContain("rollback KEY --to REVISION");
        if (!isLast) await scene.RunAsync("put", "k", "later");

        (await scene.RunAsync([.. words, "--plan"])).Error.ShouldContain("undoes what a program has written");
        var run = await scene.RunAsync(words);
        (run.Code, scene.ValueOf("k")).ShouldBe((0, "good"));
        (await scene.RunAsync(UndoScene.UndoOf(run.Out))).Code.ShouldBe(0);
        scene.ValueOf("k").ShouldBe(isLast ? written : "later");
    }

    [Test]
    public async Task A_rollback_to_a_revision_leaves_a_lock_and_a_write_after_its_plan()
    {
        await using var scene = UndoScene.Manual();
        var words = await RollbackAsync(scene);
        scene.Put("k", "program");
        scene.Gateway.Meanwhile = () => scene.Put("k", "newer");
        ((await scene.RunAsync(words)).Code, scene.ValueOf("k")).ShouldBe((4, "newer"));
        scene.Lock("k");
        ((await scene.RunAsync(words)).Code, scene.ValueOf("k")).ShouldBe((10, "holder"));
    }

    [TestCase("@operator", 0, "old", "forged")]
    [TestCase("person", 0, null, null)]
    [TestCase("other", 5, null, "forged")]
    public async Task An_undo_chooses_among_the_authors_of_an_id(string by, int code, string? a, string? own)
    {
        await using var scene = UndoScene.Manual();
        foreach (var name in "az") scene.Put($"shop/{name}", "old");
        var words = UndoScene.UndoOf((await scene.RunAsync("delete", "--prefix", "shop/")).Out);
        (scene.WritesManually, scene.Stamp) = (true, new ChangeStamp(words[1], 1));
        scene.Put("shop/own", "forged");

        (await scene.RunAsync(words)).Error.ShouldContain("--by @operator");
        var run = await scene.RunAsync([.. words, "--by", by]);
        (run.Code, scene.ValueOf("shop/a"), scene.ValueOf("shop/own")).ShouldBe((code, a, own), run.Error);
    }

    /// <summary>Puts a value, and returns the words of a rollback to its revision.</summary>
    private static async Task<string[]> RollbackAsync(UndoScene scene)
    {
        await scene.RunAsync("put", "k", "good");
        return ["rollback", "k", "--to", scene.Read("k").Revision.VersionText];
    }
}
