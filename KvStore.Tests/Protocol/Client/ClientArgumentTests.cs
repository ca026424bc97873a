using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;
using static KvStore.Tests.Protocol.Client.ClientOutcomeTests;

namespace KvStore.Tests.Protocol.Client;

/// <summary>No argument is ignored, and no failure looks like an answer.</summary>
internal sealed class ClientArgumentTests
{
    private static readonly byte[] s_key = "key"u8.ToArray();

    [Test]
    public async Task The_ttl_and_condition_of_a_batch_count_for_operations_without_their_own()
    {
        await using var node = new StubNode(1, request => request.Refuse(KvError.ConditionFailed, retryable: false));
        await using var client = await ConnectAsync(node);
        WriteOperation[] batch =
        [
            new(WriteKind.Put, s_key), new(WriteKind.Put, s_key, TtlMs: 5, Condition: WriteCondition.IfVersion(1, 2)),
            new(WriteKind.Put, s_key) { ExpiresAtMs = 9 }, new(WriteKind.Delete, s_key),
        ];
        await Failure(client.BatchAsync(batch, new WriteOptions(TtlMs: 1000, Condition: WriteCondition.IfAbsent)));
        List<(ulong, ConditionKind)> sent = [];
        foreach (var operation in WriteRequestView.Decode(node.Requests.Single().Body)) sent.Add((operation.ExpiryMs, operation.ConditionKind));
        sent.ShouldBe([(1000UL, ConditionKind.IfAbsent), (5UL, ConditionKind.IfVersion), (9UL, ConditionKind.IfAbsent), (0UL, ConditionKind.IfAbsent)]);
        batch[0].TtlMs.ShouldBe(0UL, "the caller's array is not changed");
    }

    [Test]
    public async Task A_ttl_that_cannot_count_is_refused()
    {
        await using var node = new StubNode(1, request => request.Applied(1));
        await using var client = await ConnectAsync(node);
        var withoutPut = await Failure(client.BatchAsync(new WriteOperation[] { new(WriteKind.Delete, s_key) }, new WriteOptions(TtlMs: 1000)));
        var twice = await Failure(client.BatchAsync(new WriteOperation[] { new(WriteKind.Put, s_key, TtlMs: 5) { ExpiresAtMs = 9 } }));
        new[] { withoutPut, twice }.ShouldAllBe(failure => failure.Code == KvError.InvalidRequest && failure.Outcome == Outcome.NotApplied);
        node.Requests.ShouldBeEmpty();
    }

    [Test]
    public async Task An_infinite_timeout_is_not_replaced_by_the_default()
    {
        await using var node = new StubNode(1, request => request.Found([1], 1));
        await using var client = await ConnectAsync(node);
        await client.GetAsync(s_key, new ReadOptions(Timeout: Timeout.InfiniteTimeSpan));
        node.Requests.Single().DeadlineMs.ShouldBeGreaterThan(3_600_000u);
    }

    [Test]
    public async Task A_failed_key_cannot_be_taken_for_an_absent_one()
    {
        await using var node = new StubNode(1, request => request.Reply(FrameType.GetReply, output => GetReply.Encode(
            output,
            [
                new ReadResult { Found = false },
                new ReadResult { Found = false, Error = KvError.NoQuorum, Retryable = true, Value = "no majority"u8.ToArray() },
            ])));
        await using var client = await ConnectAsync(node);
        var results = await client.GetManyAsync([s_key, s_key, default]);
        results[0].Found.ShouldBeFalse();
        (results[1].Error, results[1].ErrorMessage).ShouldBe((KvError.NoQuorum, "no majority"));
        var failure = Should.Throw<KvException>(() => results[1].Found);
        (failure.Code, failure.Message, failure.Retryable).ShouldBe((KvError.NoQuorum, "no majority", true));
        Should.Throw<KvException>(() => results[1].Value);
        results[1].ToString().ShouldContain("no majority");
        Should.Throw<KvException>(() => results[2].Found).Code.ShouldBe(KvError.InvalidRequest);
    }

    private static Task<KvClient> ConnectAsync(StubNode node) => Connect([node], options => options with { CoordinatorOnly = true });
}
