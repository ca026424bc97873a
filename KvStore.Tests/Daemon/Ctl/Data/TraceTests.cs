using KvStore.Daemon.Ctl;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Data;

/// <summary>--trace: behind the result stands where its time went.</summary>
public sealed class TraceTests
{
    /// <summary>n2 was asked, n1 is the primary, and n3 had the second copy.</summary>
    private static readonly TimesReply s_put = new(0, [
        new NodeTimes { Node = 2, PassedTo = 1, Arrived = 10_000, Routed = 9_990, Answered = 2_000 },
        new NodeTimes
        {
            Node = 1,
            Arrived = 9_800,
            Routed = 9_800,
            Begun = 9_700,
            Confirmed = 2_600,
            Answered = 2_200,
            Gathered = 9_650,
            Synced = 6_650,
            Records = 13,
        },
        new NodeTimes { Node = 3, Gathered = 9_400, Synced = 2_900, Records = 1 },
    ]);

    [Test]
    public async Task A_put_is_followed_by_a_table_on_standard_error()
    {
        await using var node = Node(s_put);
        var run = await CtlRun.AtAsync(node, "--trace", "put", "user/42", "v");
        run.Out.ShouldStartWith("applied (strong");
        run.Error.Split('\n')[..^2].ShouldBe([
            "AT MS  TOOK MS  NODE   STEP",
            " 0.00     0.01  n2     search for the primary    #",
            " 0.01     0.19  n2     hop to n1                 #",
            " 0.20     0.15  n1     queue                     #",
            " 0.35     3.00  n1     fsync of 13 records        ###########",
            " 0.35     0.25  n1     hop to n3                  #",
            " 0.60     6.50  n3     fsync                       ########################",
            " 7.10     0.30  n1     confirmation                                        #",
            " 7.40     0.40  n1     answer                                               ##",
            " 7.80     0.20  n1     hop to n2                                              #",
        ]);
        run.Error.ShouldEndWith("  kvctl  hop to the node and back\n");
        TimesRequest.Decode(node.Only(FrameType.Times)).ShouldBe(TimesRequest.OfWrite(3, 1));
    }

    [Test]
    public async Task A_document_has_it_as_a_field()
    {
        await using var node = Node(s_put);
        var trace = (await CtlRun.AtAsync(node, "delete", "user/42", "--trace", "--json")).Document.GetProperty("trace").EnumerateArray().ToList();
        var slowest = trace.MaxBy(step => step.GetProperty("took_us").GetInt64());
        slowest.GetRawText().ShouldBe("""{"step":"fsync","node":"n3","to":null,"at_us":600,"took_us":6500}""");
        (await CtlRun.AtAsync(node, "delete", "user/42", "--json")).Document.TryGetProperty("trace", out _).ShouldBeFalse();
    }

    [Test]
    public async Task A_get_from_memory_took_only_the_way()
    {
        await using var node = Node(new TimesReply(0, []));
        var run = await CtlRun.AtAsync(node, "get", "user/42", "--trace");
        run.Error.Split('\n')[^2].ShouldEndWith("  kvctl  hop to the node and back");
        TimesRequest.Decode(node.Only(FrameType.Times)).ShouldBe(TimesRequest.OfGet(0, "user/42"u8));
    }

    [Test]
    public async Task A_node_that_does_not_know_the_question_changes_nothing_of_the_result()
    {
        await using var node = new ScriptedNode()
            .Refuse(FrameType.Times, ErrorReply.Refusal(KvError.InvalidRequest, "this node answers no frame of type 56", isWrite: false));
        var run = await CtlRun.AtAsync(node, "put", "k", "v", "--trace");
        run.Code.ShouldBe(ExitCode.Done);
        run.Error.ShouldBe("kvctl: no trace: this node answers no frame of type 56\n");
    }

    [Test]
    public async Task Other_commands_refuse_it()
    {
        var run = await CtlRun.OfAsync("--trace", "scan");
        run.Code.ShouldBe(ExitCode.Usage);
        run.Error.ShouldStartWith("kvctl: --trace works with put, get, delete and add\n");
    }

    private static ScriptedNode Node(TimesReply reply) => new ScriptedNode().On(FrameType.Times, _ => ScriptedReply.Of(FrameType.TimesReply, reply.Encode));
}
