using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Client;

/// <summary>If the cluster supports idempotency ids, the client retries a strong write whose reply is lost, and reports the true outcome.</summary>
internal sealed class RepeatedWriteTests
{
    private static readonly byte[] Key = "k"u8.ToArray();
    private static readonly byte[] Value = "v"u8.ToArray();

    [Test]
    public async Task A_write_whose_connection_broke_is_sent_again_with_its_id()
    {
        var nodes = Cluster((node, request, attempt) =>
        {
            if (attempt == 1) request.Connection.Close();
            else request.Applied(node.Node);
        });
        await using var client = await ClientOutcomeTests.Connect(nodes);
        (await client.PutAsync(Key, Value)).Outcome.ShouldBe(Outcome.Applied);
        (await client.PutAsync(Key, Value)).Outcome.ShouldBe(Outcome.Applied);
        var ids = nodes.SelectMany(node => node.Requests).Select(request => Convert.ToHexString(WriteRequestView.Decode(request.Body).RequestId)).ToList();
        (ids.Count, ids.Distinct().Count()).ShouldBe((3, 2), string.Join('\n', ids));
        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task A_node_that_falls_silent_is_not_waited_for()
    {
        var nodes = Cluster((node, request, attempt) =>
        {
            if (attempt == 1) node.Mute = true;
            else request.Applied(node.Node);
        });
        await using var client = await ClientOutcomeTests.Connect(nodes);
        (await client.PutAsync(Key, Value)).Outcome.ShouldBe(Outcome.Applied);
        nodes.Count(node => !node.Requests.IsEmpty).ShouldBe(2);
        await ClientOutcomeTests.Stop(nodes);
    }

    [TestCase(KvError.DiskFull, Outcome.Unknown)]
    [TestCase(KvError.ConditionFailed, Outcome.NotApplied)]
    [TestCase(KvError.IdReused, Outcome.NotApplied)]
    public async Task Only_a_verdict_tells_of_the_first_attempt(KvError second, Outcome outcome)
    {
        var nodes = Cluster((_, request, attempt) =>
        {
            if (attempt == 1) request.Connection.Close();
            else request.Refuse(second, retryable: false);
        });
        await using var client = await ClientOutcomeTests.Connect(nodes);
        var failure = await ClientOutcomeTests.Failure(client.PutAsync(Key, Value));
        (failure.Code, failure.Outcome).ShouldBe((second, outcome));
        await ClientOutcomeTests.Stop(nodes);
    }

    /// <summary>The first node may have applied some parts. If the second refuses them, that says nothing of the first.</summary>
    [Test]
    public async Task A_batch_over_several_partitions_is_not_sent_again()
    {
        var nodes = Cluster((node, request, attempt) =>
        {
            if (attempt == 1) request.Connection.Close();
            else request.Applied(node.Node);
        });
        await using var client = await ClientOutcomeTests.Connect(nodes);
        var failure = await ClientOutcomeTests.Failure(client.BatchAsync(new[] { new WriteOperation(WriteKind.Put, Key, Value) }, perPartition: true));
        (failure.Code, failure.Outcome).ShouldBe((KvError.ConnectionLost, Outcome.Unknown));
        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public void If_no_handshake_gave_the_cluster_time_the_first_write_does()
    {
        var ids = new WriteIds(TimeProvider.System);
        var deadline = Deadline.After(TimeSpan.FromSeconds(10));
        ids.Observe(new HelloAck { BuildVersion = "just started", Features = Features.KnowsIds });
        ids.Next(deadline).IsNone.ShouldBeTrue();
        ids.Observe(new WireRevision(1, 1, StubNode.TimeMs << 16, 1));
        ids.Next(deadline).NotAfterMs.ShouldBeGreaterThan(StubNode.TimeMs);
    }

    [Test]
    public async Task Fast_writes_have_no_id()
    {
        var nodes = Cluster((_, request, _) => request.Connection.Close());
        await using var client = await ClientOutcomeTests.Connect(nodes);
        (await ClientOutcomeTests.Failure(client.PutAsync(Key, Value, WriteOptions.Fast))).Outcome.ShouldBe(Outcome.Unknown);
        WriteRequestView.Decode(nodes.SelectMany(node => node.Requests).ShouldHaveSingleItem().Body).RequestId.Length.ShouldBe(0);
        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task An_id_ends_soon_after_the_deadline_by_the_newest_time_that_was_told()
    {
        var later = new WireRevision(1, 1, (StubNode.TimeMs + 600_000) << 16, 1);
        var nodes = Cluster((node, request, _) => request.Applied(node.Node, later));
        await using var client = await ClientOutcomeTests.Connect(nodes);
        foreach (var timeMs in (ulong[])[StubNode.TimeMs, StubNode.TimeMs + 600_000])
        {
            await client.PutAsync(Key, Value, new WriteOptions(Timeout: TimeSpan.FromSeconds(10)));
            var id = WriteRequestView.Decode(nodes.SelectMany(node => node.Requests).Last().Body).RequestId;
            IdempotencyId.EndOf(id).ShouldBeInRange(timeMs + 65_000, timeMs + 90_000);
        }

        await ClientOutcomeTests.Stop(nodes);
    }

    [Test]
    public async Task A_refused_outcome_lookup_says_nothing_of_the_write()
    {
        var nodes = Cluster((_, request, _) => request.Refuse(KvError.DiskFull, retryable: false));
        await using var client = await ClientOutcomeTests.Connect(nodes);
        var failure = await ClientOutcomeTests.Failure(client.OutcomeAsync(IdempotencyId.Of(StubNode.TimeMs, "a"u8), Key));
        (failure.Code, failure.Outcome).ShouldBe((KvError.DiskFull, Outcome.Unknown));
        await ClientOutcomeTests.Stop(nodes);
    }

    /// <param name="handler">Gets the node, the request, and how many there were.</param>
    private static StubNode[] Cluster(Action<StubNode, StubRequest, int> handler)
    {
        var count = 0;
        var nodes = StubNode.Cluster(3, 16, (node, request) => handler(node, request, Interlocked.Increment(ref count)));
        foreach (var node in nodes) node.KnowsIds = true;
        return nodes;
    }
}
