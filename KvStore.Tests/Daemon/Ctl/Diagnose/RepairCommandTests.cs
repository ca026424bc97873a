using KvStore.Daemon.Ctl;
using KvStore.Daemon.Ctl.Framework.Output;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Daemon.Ctl.Framework;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Ctl.Diagnose;

/// <summary>`kvctl repair` asks until all replicas are equal.</summary>
internal sealed class RepairCommandTests
{
    [Test]
    [Slow]
    public async Task It_ends_when_every_partition_was_compared()
    {
        await using var node = Comparing(RepairState.Waiting, RepairState.Replacing, RepairState.Equal);
        var run = await CtlRun.AtAsync(node, "repair", "--json");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Documents.Select(document => (document.GetProperty("matching").GetInt32(), document.GetProperty("replacing").GetInt32()))
            .ShouldBe([(15, 0), (15, 1), (16, 0)]);
        var requests = node.Received.Where(r => r.Type == FrameType.Repair).Select(r => RepairRequest.Decode(r.Body)).ToList();
        requests.ShouldAllBe(request => request.Node == 0);
        requests[^1].WithinMs.ShouldBeGreaterThan(requests[0].WithinMs, "what was compared since the beginning counts");
    }

    [Test]
    public async Task It_says_what_was_replaced_and_where()
    {
        await using var node = Reporting(
            new(RepairEventKind.ReplacedCorrupt, 9, "", 0), new(RepairEventKind.ReplacedCorrupt, 4, "", 0), new(RepairEventKind.ReplacedDivergent, 2, "", 0),
            new(RepairEventKind.CorruptFile, 0, "/data/7.sst", 0));
        var run = await CtlRun.AtAsync(node, "repair");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Out.ShouldContain("n3 found corruption, and rewrites this file. Check its disk.\n  /data/7.sst\n");
        run.Out.ShouldContain("n3 replaced its corrupt replicas of partitions 4 and 9.\n");
        run.Out.ShouldContain("n3 replaced its replica of partition 2, which differed");
        run.Out.ShouldEndWith("All replicas of 16 partitions are now identical and intact.\n");

        var last = (await CtlRun.AtAsync(node, "repair", "--json")).Documents.Last();
        last.GetProperty("corrupt_files")[0].GetRawText().ShouldBe("""{"node":"n1","file":"/data/7.sst"}""");
        last.GetProperty("replaced_replicas")[0].GetRawText().ShouldBe("""{"node":"n1","partition":4,"cause":"corruption"}""");
        last.GetProperty("replaced_replicas").GetArrayLength().ShouldBe(9);
    }

    [Test]
    public async Task It_leaves_out_what_an_earlier_run_replaced_and_what_it_does_not_know()
    {
        await using var node = Reporting(new(RepairEventKind.ReplacedCorrupt, 4, "", AgeMs: 600_000), new((RepairEventKind)99, 4, "", 0));
        (await CtlRun.AtAsync(node, "repair")).Out.ShouldBe("All replicas of 16 partitions are identical and intact.\n");
    }

    [Test]
    public void A_reply_of_an_older_release_has_no_events()
    {
        var reply = RepairReply.Decode([1, 0, 3, 0, 0, 0, 7, 0, 1]);
        reply.Partitions.ShouldBe([new PartitionRepair(7, RepairState.Equal)]);
        reply.Events.ShouldBeEmpty();
    }

    [Test]
    public async Task It_reports_partitions_in_which_no_majority_agrees()
    {
        await using var node = Comparing(RepairState.NoMajority);
        var run = await CtlRun.AtAsync(node, "repair", "n2");
        run.Code.ShouldBe(ExitCode.Partial, run.Error);
        run.Out.ShouldContain("the replicas differ");
        RepairRequest.Decode(node.Received.First(r => r.Type == FrameType.Repair).Body).Node.ShouldBe((ushort)2);
    }

    /// <summary>No node answers for a partition that has no primary.</summary>
    [TestCase(RepairState.Incomplete)]
    [TestCase(default(RepairState))]
    public async Task It_says_what_it_waits_for(RepairState state)
    {
        await using var node = Comparing(state, RepairState.Equal);
        var run = await CtlRun.AtAsync(node, "repair");
        run.Code.ShouldBe(ExitCode.Done, run.Error);
        run.Error.ShouldContain("1 partition waits, because a node is down");
        run.Out.ShouldBe("All replicas of 16 partitions are identical and intact.\n");
    }

    /// <summary>`kvctl repair --json | head -1`: 0 would say that all replicas are equal.</summary>
    [Test]
    public async Task The_exit_status_reports_the_result_even_if_the_output_is_closed()
    {
        await using var node = Comparing(RepairState.Waiting, RepairState.NoMajority);
        using var output = new LostStream(new OutputClosedException());
        var streams = new CtlStreams { Out = output, Error = TextWriter.Null, OpenInput = () => Stream.Null, Environment = _ => null };
        (await CtlMain.RunAsync(["repair", "--json", "--endpoints", node.Address], streams, CancellationToken.None)).ShouldBe(ExitCode.Partial);
    }

    /// <summary>All partitions are equal, and each of the three nodes reports the events.</summary>
    private static ScriptedNode Reporting(params RepairEvent[] events) => ScriptedNode.Whole().On(FrameType.Repair, _ => ScriptedReply.Of(
        FrameType.RepairReply,
        new RepairReply([.. Enumerable.Range(0, 16).Select(p => new PartitionRepair((ushort)p, RepairState.Equal))]) { Events = events }.Encode));

    /// <summary>A cluster in which one partition goes through some states, from one round of questions to the next, and all others are equal.</summary>
    private static ScriptedNode Comparing(params RepairState[] states)
    {
        var (node, asked) = (ScriptedNode.Whole(), 0);
        return node.On(FrameType.Repair, _ =>
        {
            var round = (Interlocked.Increment(ref asked) - 1) / 3;
            var state = states[Math.Min(round, states.Length - 1)];
            return ScriptedReply.Of(
                FrameType.RepairReply,
                new RepairReply(
                    [.. Enumerable.Range(0, 16).Where(p => p != 7 || state != default)
                        .Select(p => new PartitionRepair((ushort)p, p == 7 ? state : RepairState.Equal))]).Encode);
        });
    }
}
