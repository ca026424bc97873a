using System.Text;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Protocol.Client.ClientOutcomeTests;

namespace KvStore.Tests.Protocol.Client;

/// <summary>The parts of a batch are retried as a single write is.</summary>
internal sealed class BatchPartsTests
{
    private const int Partitions = 16;

    [Test]
    public async Task Parts_of_a_batch_that_a_node_refuses_are_asked_of_others()
    {
        var nodes = StubNode.Cluster(3, Partitions, (node, request) =>
        {
            var count = WriteRequestView.Decode(request.Body).Count;
            var refusal = new WriteResult { Outcome = Outcome.NotApplied, Error = KvError.Unavailable, Retryable = true, Requested = WriteMode.Fast };
            var applied = new WriteResult { Outcome = Outcome.Applied, Requested = WriteMode.Fast, Achieved = WriteMode.Fast, Primary = node.Node };

            // Node 1 reaches no peer, and leads the partition of the first key.
            WriteResult[] results = [.. Enumerable.Range(0, count).Select(i => node.Node == 1 && (i > 0 || count == 1) ? refusal : applied)];
            request.Reply(FrameType.WriteReply, output => WriteReply.Encode(output, WriteMode.Fast, results));
        });
        await using var client = await Connect(nodes);
        WriteOperation[] batch = [.. Enumerable.Range(0, 5).Select(i => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"key-{i}")))];
        for (var i = 0; i < 6; i++)
            (await client.BatchAsync(batch, new WriteOptions(WriteMode.Fast), perPartition: true)).ShouldAllBe(result => result.Outcome == Outcome.Applied);
        nodes.Sum(node => node.Requests.Count).ShouldBeGreaterThan(6, "node 1 was asked, too");
        await Stop(nodes);
    }

    [Test]
    public async Task Parts_of_a_batch_are_retried_until_an_overload_has_passed()
    {
        var attempts = 0;
        var nodes = StubNode.Cluster(3, Partitions, (_, request) =>
        {
            var refusal = new WriteResult { Outcome = Outcome.NotApplied, Error = KvError.Overloaded, Retryable = true };
            var applied = new WriteResult { Outcome = Outcome.Applied, Achieved = WriteMode.Fast };
            WriteResult[] results = [applied, .. Enumerable.Repeat(refusal, WriteRequestView.Decode(request.Body).Count - 1)];
            Interlocked.Increment(ref attempts);
            request.Reply(FrameType.WriteReply, output => WriteReply.Encode(output, WriteMode.Fast, results));
        });
        await using var client = await Connect(nodes);
        WriteOperation[] batch = [.. Enumerable.Range(0, 5).Select(i => new WriteOperation(WriteKind.Put, Encoding.UTF8.GetBytes($"key-{i}")))];

        var answers = await client.BatchAsync(batch, new WriteOptions(WriteMode.Fast), perPartition: true);

        answers.ShouldAllBe(result => result.Outcome == Outcome.Applied);
        attempts.ShouldBe(5);
        await Stop(nodes);
    }
}
