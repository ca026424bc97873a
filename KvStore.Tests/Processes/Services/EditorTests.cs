using KvStore.Tests.Daemon.Ctl.Data;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Processes.BackgroundProcess;

namespace KvStore.Tests.Processes.Services;

/// <summary>How `edit` deals with signals, with editors that misbehave, and with its temporary file.</summary>
[Parallelizable]
internal sealed class EditorTests : ServiceFixture
{
    private string _temporary = null!;

    private string[] Left => [.. Directory.GetDirectories(_temporary).SelectMany(Directory.GetFiles)];

    [SetUp]
    public void Store()
    {
        _temporary = Directory.CreateDirectory(Cluster.PathOf(Path.GetRandomFileName())).FullName;
        Run("put", Key, "old").ExitCode.ShouldBe(0);
    }

    /// <summary>Like a terminal, the editor sends the signal to the whole process group.</summary>
    [TestCase("INT")]
    [TestCase("QUIT")]
    public void A_signal_of_the_keyboard_is_left_to_the_editor(string signal)
    {
        using var edit = Edit($"trap 'echo new > $1' {signal}; kill -{signal} 0");
        var result = edit.End();
        (result.ExitCode, result.Error, ValueOf(Key)).ShouldBe((0, "", "new"));
        Directory.GetDirectories(_temporary).ShouldBeEmpty();
    }

    [Test]
    public void An_editor_that_dies_of_an_interrupt_saves_nothing()
    {
        using var edit = Edit("echo new > $1; kill -INT 0");
        edit.End().Error.ShouldContain("has failed with status 130");
        (edit.End().ExitCode, ValueOf(Key), File.ReadAllText(Left.Single())).ShouldBe((1, "old", "new\n"));
    }

    [TestCase(":", null)]
    [TestCase("echo new > $1", "your text is in")]
    [TestCase("echo new > $1.save", "the editor has left files in")]
    public void A_hangup_leaves_only_the_text_of_the_user(string work, string? message)
    {
        using var edit = Edit($"{work}; echo ready; read line").Prints("ready");
        Signal(-edit.Id, SigHup);
        (edit.End().ExitCode, ValueOf(Key)).ShouldBe((128 + SigHup, "old"));
        Left.Select(File.ReadAllText).ShouldBe(message is null ? [] : ["new\n"]);
        if (message is not null) edit.Error.ShouldContain($"{message} {_temporary}");
    }

    /// <summary>The exit status must not depend on which process of the group handles the signal first.</summary>
    [TestCase("HUP", 128 + SigHup)]
    [TestCase("TERM", 130)]
    public void A_signal_ends_kvctl_in_the_same_way_if_it_reaches_the_editor_first(string signal, int status)
    {
        foreach (var target in (string[])["$$", "0"])
        {
            using var edit = Edit($"kill -{signal} {target}");
            (edit.End().ExitCode, ValueOf(Key)).ShouldBe((status, "old"));
            Directory.GetDirectories(_temporary).ShouldBeEmpty();
        }
    }

    [TestCase(SigHup)]
    [TestCase(SigTerm)]
    public void An_editor_that_runs_on_does_not_delay_the_end(int signal)
    {
        using var edit = Edit("echo ready; read line").Prints("ready");
        edit.Signal(signal);
        Eventually.Holds(() => !edit.IsRunning, Eventually.Promptly);
        Directory.GetDirectories(_temporary).ShouldBeEmpty();
        edit.Type("\n");
        edit.End().ExitCode.ShouldNotBe(0);
    }

    [Test]
    public void An_editor_that_returns_at_once_gets_advice()
    {
        using var edit = Edit(":");
        (edit.End().ExitCode, edit.Out).ShouldBe((0, "Nothing was changed.\n"));
        edit.Error.ShouldContain("EDITOR='code --wait'");
    }

    [TestCase("rm $1", "No such file or directory")]
    [TestCase("rm -r ${1%/*}", "No such file or directory")]
    [TestCase("rm $1; mkdir $1", "Is a directory")]
    public void A_file_that_cannot_be_read_back_changes_nothing(string work, string cause)
    {
        using var edit = Edit(work);
        (edit.End().ExitCode, ValueOf(Key)).ShouldBe((1, "old"));
        edit.Error.ShouldMatch($"kvctl: cannot read the edited file .*/value: {cause}. Nothing was changed\n$");
    }

    [TestCase("missing")]
    [TestCase("file")]
    public void A_temporary_directory_that_is_unusable_is_named(string name)
    {
        File.WriteAllText($"{_temporary}/file", "");
        _temporary += $"/{name}";
        using var edit = Edit(":");
        edit.End().ExitCode.ShouldBe(1);
        edit.Error.ShouldMatch($"^kvctl: cannot write a temporary file in {_temporary}/: No.* directory. TMPDIR names");
    }

    [TestCase("echo hunter2 > $1", 2)]
    [TestCase("sed -i 2d $1", 2)]
    [TestCase("sed -i 3y/M/N/ $1", 0)]
    public void Only_ciphertext_replaces_ciphertext_without_a_question(string script, int status)
    {
        var armor = AgeFileTests.Armor.TrimEnd();
        Run("put", "--", Key, armor).ExitCode.ShouldBe(0);
        using var edit = Edit(script);
        (edit.End().ExitCode, ValueOf(Key) == armor).ShouldBe((status, status != 0), edit.Error);
        if (status != 0) edit.Error.ShouldMatch("was encrypted.*--force");
    }

    /// <param name="script">The editor, a process of its own. Its first argument is the file.</param>
    private BackgroundProcess Edit(string script) => new(
        $"TMPDIR={_temporary}", "VISUAL=sh -c \"$SCRIPT\" editor", $"SCRIPT={script}",
        "kvctl", "--endpoints", Cluster.Endpoints, "--timeout", "30s", "edit", Key);
}
