using System.Text;
using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Documents;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>The journal of conflicts, against a node that answers as told.</summary>
internal sealed class ConflictsCommandTests
{
    [Test]
    public async Task List_asks_every_partition_page_after_page()
    {
        var second = Samples.Conflict with { Id = Samples.Conflict.Id with { Index = 400 } };
        await using var node = ScriptedNode.Whole();
        node.On(FrameType.Conflicts, body => ConflictId.Decode(body) switch
        {
            { Partition: 5, Index: 0 } => Page(more: true, Samples.Conflict),
            { Partition: 5 } next when next == Samples.Conflict.Id.Next => Page(more: false, second),
            _ => Page(more: false),
        });
        var run = await CtlRun.AtAsync(node, "conflicts", "list");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.Split('\n').Count(line => line.Contains("user/42")).ShouldBe(2);
        (await CtlRun.AtAsync(node, "conflicts", "list", "--key", "other")).Out.ShouldStartWith("No conflicts");
    }

    [Test]
    public async Task Show_prints_both_values()
    {
        await using var node = With(Samples.Conflict);
        var run = await CtlRun.AtAsync(node, "conflicts", "show", "5.318.0", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        var document = run.Documents.ShouldHaveSingleItem();
        document.GetProperty("value").GetProperty("utf8").GetString().ShouldBe("lost");
        document.GetProperty("present").GetProperty("utf8").GetString().ShouldBe("v");
    }

    [Test]
    public async Task An_id_that_is_not_there_ends_with_3()
    {
        await using var node = With(Samples.Conflict);
        (await CtlRun.AtAsync(node, "conflicts", "show", "5.317.0")).Code.ShouldBe(ExitCode.NotFound);
        (await CtlRun.AtAsync(node, "conflicts", "show", "5.317")).Code.ShouldBe(ExitCode.Usage);
    }

    [Test]
    public async Task Restore_writes_on_the_condition_that_the_record_is_the_one_that_won()
    {
        await using var node = With(Samples.Conflict);
        var run = await CtlRun.AtAsync(node, "conflicts", "restore", "5.318.0");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        var write = WriteRequestView.Decode(node.Only(FrameType.Write)).First;
        (Encoding.UTF8.GetString(write.Value), write.Condition).ShouldBe(("lost", WriteCondition.IfRevision(Samples.Revision)));
        ConflictId.Decode(node.Only(FrameType.EndConflict)).ShouldBe(Samples.Conflict.Id);
    }

    [Test]
    public async Task Restore_changes_nothing_if_the_key_was_written_since()
    {
        await using var node = With(Samples.Conflict with { Conflict = Samples.Conflict.Conflict with { Winner = Samples.Revision with { Index = 317 } } });
        (await CtlRun.AtAsync(node, "conflicts", "restore", "5.318.0")).Code.ShouldBe(ExitCode.ConditionFailed);
    }

    /// <summary>A read still shows the revision of the deletion, or none any more.</summary>
    [Test]
    public async Task Restore_writes_over_the_deletion_that_won([Values] bool isForgotten)
    {
        var now = Samples.LocalRead with { Found = false, Value = default, Revision = isForgotten ? WireRevision.None : Samples.Revision };
        await using var node = With(Samples.Conflict with { Conflict = Samples.Conflict.Conflict with { Winner = WireRevision.None } }, now);
        var run = await CtlRun.AtAsync(node, "conflicts", "restore", "5.318.0");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        WriteRequestView.Decode(node.Only(FrameType.Write)).First.Condition.ShouldBe(WriteCondition.IfAbsent);
        (await CtlRun.AtAsync(node, "conflicts", "show", "5.318.0")).Out.ShouldNotContain("newer than the write that won");
    }

    [TestCase("5.318.0", ExitCode.Done, "Deleted 1 conflict.\n")]
    [TestCase("--all", ExitCode.Done, "Deleted 1 conflict.\n")]
    [TestCase("5.319.0", ExitCode.Done, "Deleted 0 conflicts.\n")]
    [TestCase("", ExitCode.Usage, "")]
    public async Task Delete_removes_only_what_is_named(string word, int code, string output)
    {
        await using var node = With(Samples.Conflict)
            .On(FrameType.Conflicts, body => Page(more: false, ConflictId.Decode(body).Partition == 5 ? [Samples.Conflict] : []));
        var run = await CtlRun.AtAsync(node, "conflicts", "delete", word);
        (run.Code, run.Out).ShouldBe((code, output), run.Error);
        if (output.Contains('1')) ConflictId.Decode(node.Only(FrameType.EndConflict)).ShouldBe(Samples.Conflict.Id);
    }

    private static ScriptedNode With(KeptConflict kept, ReadResult? now = null) => ScriptedNode.Whole()
        .On(FrameType.Conflicts, _ => Page(more: false, kept))
        .On(FrameType.Get, _ => ScriptedReply.Of(FrameType.GetReply, output => GetReply.Encode(output, [now ?? Samples.LocalRead])))
        .On(FrameType.Write, _ => ScriptedReply.Of(FrameType.WriteReply, output => WriteReply.Encode(output, WriteMode.Strong, [Samples.StrongWrite])))
        .On(FrameType.EndConflict, _ => ScriptedReply.Of(FrameType.EndConflictReply, output =>
        {
            output.GetSpan(1)[0] = 1;
            output.Advance(1);
        }));

    private static ScriptedReply Page(bool more, params KeptConflict[] conflicts) =>
        ScriptedReply.Of(FrameType.ConflictsReply, new ConflictsReply(more, conflicts).Encode);
}
