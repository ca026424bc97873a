using System.Text.RegularExpressions;
using KvStore.Protocol.Messages;
using KvStore.Tests.Daemon.Ctl.History;
using KvStore.Tests.SnapshotFiles;
using KvStore.Tests.Tidy;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Framework;

/// <summary>A script may have a terminal without a person at it, so a new question breaks it.</summary>
[Parallelizable]
internal sealed partial class QuestionTests
{
    private static readonly string s_large = new('v', RecordedChange.MaxValueBytes + 1);

    [Test]
    public void No_code_asks_a_question_that_the_manual_lacks()
    {
        var places = SourceFiles.With(".cs").Where(file => file.Project == "KvStore.Daemon")
            .SelectMany(file => Prompt().Matches(file.Text).Select(_ => Path.GetFileNameWithoutExtension(file.Path)))
            .CountBy(name => name).Select(place => $"{place.Key} {place.Value}").Order(StringComparer.Ordinal);
        places.ShouldBe(
            [
                "ClusterJoinCommand 3", "ClusterRecoverCommand 2", "Confirmation 3", "CtlStreams 4", "EditCommand 2",
                "HistoryPolicyCommands 2", "HistoryPurgeCommand 1", "LiveScreen 2", "PlanRun 1", "RevertingCommand 1",
                "SnapshotSource 1", "SyncCommand 1", "TerminalEcho 1",
            ],
            Case.Sensitive,
            "Refuse a doubt instead. See 'Questions' in docs/reference/command-line.md.");
    }

    [Test]
    public async Task A_write_that_replaces_a_value_does_not_ask([Values("large", "under lock")] string cause)
    {
        await using var scene = UndoScene.Manual();
        if (cause == "under lock") scene.Gateway.Variables["KVCTL_MANUAL"] = "false";
        scene.Put("source/a", "1");
        string[] lines =
        [
            "put shop/a 1 -q", "put shop/a 1 --json", "put shop/a 1 --fast", "delete shop/a", "delete --prefix shop/",
            "delete --prefix shop", "batch @DIR/batch", "import DIR/large", "sync DIR/env shop/",
            "import DIR/env --format env --prefix shop/", "copy source/ shop/ --overwrite",
            "snapshot restore DIR/snapshot --prefix shop/ --overwrite",
        ];
        var old = cause == "large" ? s_large : "old";
        foreach (var line in lines.SelectMany(line => (string[])[line, $"{line} --yes"]))
        {
            scene.Put("shop/a", old);
            (await AsksAsync(scene, line)).ShouldBeFalse(line);
            (scene.ValueOf("shop/a") == old).ShouldBeFalse(line);
        }
    }

    [TestCase("rollback shop/a")]
    [TestCase("history enable shop/")]
    [TestCase("history enable shop/ --keep 5")]
    [TestCase("history purge shop/a")]
    [Slow]
    public async Task The_manual_changes_of_another_token_cause_no_question(string line)
    {
        await using var scene = Changed();
        (await AsksAsync(scene, line)).ShouldBeFalse();
    }

    [TestCase("sync DIR/env shop/ --prune")]
    [TestCase("rollback shop/new")]
    [TestCase("history enable --manual --keep 5")]
    [TestCase("history disable --manual")]
    [TestCase("history purge --prefix shop/")]
    [Slow]
    public async Task A_listed_question_stays_and_yes_skips_it(string line)
    {
        await using var scene = Changed();
        (await AsksAsync(scene, line)).ShouldBeTrue();
        (await AsksAsync(scene, $"{line} --yes")).ShouldBeFalse();
    }

    private static UndoScene Changed()
    {
        var scene = UndoScene.Manual();
        scene.Put("shop/a", "old");
        scene.WritesManually = true;
        foreach (var key in (string[])["shop/a", "shop/new"]) scene.Put(key, "new");
        return scene;
    }

    /// <summary>Runs a command line on a terminal. It must succeed unless it asks.</summary>
    private static async Task<bool> AsksAsync(UndoScene scene, string line)
    {
        await File.WriteAllTextAsync($"{scene.Folder}/env", "a=1");
        await File.WriteAllTextAsync($"{scene.Folder}/batch", """{"op":"delete","key":"shop/a"}""");
        await File.WriteAllTextAsync($"{scene.Folder}/large", $$"""{"key":"shop/a","value":"new {{s_large}}"}""");
        await File.WriteAllBytesAsync($"{scene.Folder}/snapshot", SampleSnapshots.Link(1, 0, 1_000, ("shop/b", "1")));
        scene.Gateway.Answer = "";
        var words = line.Replace("DIR", scene.Folder, StringComparison.Ordinal).Split(' ');
        var run = await scene.Gateway.RunAsync(isTerminal: true, words);
        var asks = run.Error.Contains("[y/N]", StringComparison.Ordinal);
        run.Code.ShouldBe(asks ? 2 : 0, $"{line}: {run.Error}");
        return asks;
    }

    /// <summary>Each way to ask, to read an answer, or to depend on a terminal for input.</summary>
    [GeneratedRegex(@"Confirmation\.\w+Async|\bAsks =|new ShortInput|y/N|/dev/tty|Console\.Read|Streams\.ReadKey"
        + "|InIsTerminal|IsInputRedirected")]
    private static partial Regex Prompt();
}
