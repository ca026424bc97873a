using KvStore.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

internal sealed class WriteBatchTests
{
    private static readonly WriteOperation[] Operations =
    [
        new(WriteKind.Put, "a"u8.ToArray(), "1"u8.ToArray(), Condition: WriteCondition.IfAbsent),
        new(WriteKind.Put, "b"u8.ToArray(), new byte[100_000]) { ExpiresAtMs = 1_798_135_200_123 },
        new(WriteKind.Delete, "c"u8.ToArray()),
    ];

    [Test]
    public void A_batch_is_the_same_request_as_its_operations()
    {
        using var batch = new WriteBatch();
        foreach (var operation in Operations) batch.Add(operation);
        var body = RandomMessages.Bytes(output => batch.Encode(output, WriteMode.Strong));
        body.ShouldBe(RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Strong, Operations)));
    }

    [Test]
    public void A_part_of_a_batch_is_a_batch()
    {
        using var batch = new WriteBatch();
        foreach (var operation in Operations) batch.Add(operation);
        using var part = new WriteBatch();
        foreach (var operation in batch)
            if (operation.Kind == WriteKind.Put) part.Add(operation);
        part.Count.ShouldBe(2);
        RandomMessages.Bytes(output => part.Encode(output, WriteMode.Fast))
            .ShouldBe(RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Fast, Operations.AsSpan(0, 2))));
    }
}
