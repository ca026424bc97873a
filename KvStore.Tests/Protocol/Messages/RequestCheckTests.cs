using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>The contract's limits, as servers judge requests by them.</summary>
internal sealed class RequestCheckTests
{
    private static readonly byte[] Key = [1];

    [TestCase(4096, 16 << 20, KvError.None)]
    [TestCase(4097, 0, KvError.TooLarge)]
    [TestCase(1, (16 << 20) + 1, KvError.TooLarge)]
    [TestCase(0, 1, KvError.InvalidRequest)]
    public void Sizes_of_a_put(int keyBytes, int valueBytes, KvError expected) =>
        CheckWrite(WriteMode.Fast, new WriteOperation(WriteKind.Put, new byte[keyBytes], new byte[valueBytes])).ShouldBe(expected);

    [Test]
    public void A_batch_is_limited_in_operations_and_bytes()
    {
        var small = new WriteOperation(WriteKind.Put, Key, new byte[1]);
        var large = new WriteOperation(WriteKind.Put, Key, new byte[9 << 20]);
        CheckWrite(WriteMode.Fast, [.. Enumerable.Repeat(small, 1000)]).ShouldBe(KvError.None);
        CheckWrite(WriteMode.Fast, [.. Enumerable.Repeat(small, 1001)]).ShouldBe(KvError.TooLarge);
        CheckWrite(WriteMode.Fast, large, large).ShouldBe(KvError.TooLarge);
    }

    [Test]
    public void The_operation_at_fault_is_named()
    {
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(
            output, WriteMode.Fast,
            [new WriteOperation(WriteKind.Put, Key), new WriteOperation(WriteKind.Put, Key), new WriteOperation(WriteKind.Put, default)]));
        WriteRequestView.Decode(body).Check().ShouldBe(new RequestFault(KvError.InvalidRequest, "a key has at least one byte", 2));
    }

    [TestCase(WriteMode.Fast, KvError.InvalidRequest)]
    [TestCase(WriteMode.Strong, KvError.None)]
    public void Conditions_need_strong(WriteMode mode, KvError expected) =>
        CheckWrite(mode, new WriteOperation(WriteKind.Put, Key, default, 0, WriteCondition.IfAbsent)).ShouldBe(expected);

    [Test]
    public void A_delete_has_neither_value_nor_time_to_live()
    {
        CheckWrite(WriteMode.Fast, new WriteOperation(WriteKind.Delete, Key)).ShouldBe(KvError.None);
        CheckWrite(WriteMode.Fast, new WriteOperation(WriteKind.Delete, Key, new byte[1])).ShouldBe(KvError.InvalidRequest);
        CheckWrite(WriteMode.Fast, new WriteOperation(WriteKind.Delete, Key, default, 5)).ShouldBe(KvError.InvalidRequest);
    }

    [Test]
    public void A_check_needs_strong_and_has_no_value()
    {
        CheckWrite(WriteMode.Strong, new WriteOperation(WriteKind.Check, Key)).ShouldBe(KvError.None);
        CheckWrite(WriteMode.Fast, new WriteOperation(WriteKind.Check, Key)).ShouldBe(KvError.InvalidRequest);
        CheckWrite(WriteMode.Strong, new WriteOperation(WriteKind.Check, Key, new byte[1])).ShouldBe(KvError.InvalidRequest);
    }

    /// <summary>A release that ignored an unknown condition would apply the write unconditionally.</summary>
    [Test]
    public void Add_leases_and_previous_values_need_a_strong_write()
    {
        WriteOperation[] operations =
        [
            WriteOperation.Add(Key, 1), WriteOperation.Grant(Key, 7, TimeSpan.FromSeconds(2)), WriteOperation.Renew(Key, 7), WriteOperation.Revoke(Key, 7),
            new(WriteKind.Put, Key) { Lease = 7 }, new(WriteKind.Delete, Key) { ReturnsPrevious = true },
        ];
        CheckWrite(WriteMode.Strong, operations).ShouldBe(KvError.None);
        operations.ShouldAllBe(operation => CheckWrite(WriteMode.Fast, operation) == KvError.InvalidRequest);
    }

    [Test]
    public void Parts_of_an_operation_on_a_lease_or_counter_must_fit_together()
    {
        WriteOperation[] operations =
        [
            new(WriteKind.Add, Key, new byte[4]), WriteOperation.Add(Key, 1) with { Lease = 7 }, new(WriteKind.Delete, Key) { Lease = 7 },
            WriteOperation.Grant(Key, 7, TimeSpan.FromMilliseconds(1_999)), WriteOperation.Grant(Key, 7, TimeSpan.FromDays(31)), WriteOperation.Renew(Key, 0),
            WriteOperation.Renew(Key, 7) with { Condition = WriteCondition.IfPresent }, WriteOperation.Revoke(Key, 7) with { Value = Key },
            WriteOperation.Revoke(Key, 7) with { ReturnsPrevious = true },
        ];
        operations.ShouldAllBe(operation => CheckWrite(WriteMode.Strong, operation) == KvError.InvalidRequest);
        CheckWrite(WriteMode.Strong, WriteOperation.Renew(Key, 7), WriteOperation.Renew(Key, 8)).ShouldBe(KvError.InvalidRequest);
    }

    [Test]
    public void Only_a_strong_write_without_another_lifetime_keeps_or_changes_an_expiry()
    {
        var (keep, persist) = (WriteOperation.Put(Key, "v") with { KeepsTtl = true }, WriteOperation.Persist(Key));
        WriteOperation[] valid = [keep, persist, WriteOperation.Expire(Key, TimeSpan.FromSeconds(1))];
        CheckWrite(WriteMode.Strong, valid).ShouldBe(KvError.None);
        valid.ShouldAllBe(operation => CheckWrite(WriteMode.Fast, operation) == KvError.InvalidRequest);
        WriteOperation[] invalid =
        [
            keep with { TtlMs = 1 }, keep with { ExpiresAtMs = 1 }, keep with { Lease = 7 },
            WriteOperation.Delete(Key) with { KeepsTtl = true }, WriteOperation.Add(Key, 1) with { KeepsTtl = true },
            persist with { KeepsTtl = true }, persist with { Value = Key }, persist with { Lease = 7 },
        ];
        invalid.ShouldAllBe(operation => CheckWrite(WriteMode.Strong, operation) == KvError.InvalidRequest);
    }

    [TestCase(0, 9, "operation 9")]
    [TestCase(1, 5, "condition 5")]
    [TestCase(2, 8, "operation flag 8")]
    [TestCase(2, 1, "an operand of 0 bytes")]
    public void What_is_not_known_of_an_operation_is_refused(int at, byte value, string named)
    {
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Strong, WriteKind.Put, Key, default));
        body[^(WriteOperationView.HeadBytes + 1 - at)] = value;
        var refusal = Should.Throw<WireException>(() => WriteRequestView.Decode(body));
        refusal.Message.ShouldContain($"does not know {named}");
        refusal.Operation.ShouldBe(0);
    }

    [TestCase(64, WriteMode.Strong, KvError.None)]
    [TestCase(65, WriteMode.Strong, KvError.TooLarge)]
    [TestCase(8, WriteMode.Strong, KvError.InvalidRequest)]
    [TestCase(9, WriteMode.Strong, KvError.None)]
    [TestCase(9, WriteMode.Fast, KvError.InvalidRequest)]
    public void Request_ids(int bytes, WriteMode mode, KvError expected)
    {
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, mode, WriteKind.Put, Key, default, requestId: new byte[bytes]));
        (WriteRequestView.Decode(body).Check()?.Code ?? KvError.None).ShouldBe(expected);
    }

    /// <summary>The second hash becomes the first one, and no node reads a topology with a part of one.</summary>
    [TestCase(0, true)]
    [TestCase(5, false)]
    [TestCase(32, true)]
    public void The_second_hash_of_a_token_is_whole_or_missing(int bytes, bool isTaken)
    {
        var token = new AccessToken("shop", AccessRole.Read) { Hash = AccessToken.NoHash, NextHash = new byte[bytes] };
        var body = RandomMessages.Bytes(new ChangeRequest.Admit(token).Encode);
        if (isTaken) ChangeRequest.Decode(body);
        else Should.Throw<WireException>(() => ChangeRequest.Decode(body));
    }

    [TestCase(1, 1000, KvError.None)]
    [TestCase(1, 1001, KvError.TooLarge)]
    [TestCase(4097, 1, KvError.TooLarge)]
    [TestCase(0, 1, KvError.InvalidRequest)]
    public void Keys_of_a_get(int keyBytes, int keys, KvError expected)
    {
        var wanted = Enumerable.Repeat(new GetKey(new byte[keyBytes]), keys).ToArray();
        var body = RandomMessages.Bytes(output => GetRequest.Encode(output, ReadConsistency.Local, wanted));
        (GetRequestView.Decode(body).Check()?.Code ?? KvError.None).ShouldBe(expected);
    }

    [TestCase(10_000u, 16u << 20, 4097, KvError.None)]
    [TestCase(10_001u, 1u, 0, KvError.TooLarge)]
    [TestCase(1u, (16u << 20) + 1, 0, KvError.TooLarge)]
    [TestCase(0u, 1u, 0, KvError.InvalidRequest)]
    [TestCase(1u, 1u, 4098, KvError.TooLarge)]
    public void Limits_of_a_scan(uint records, uint bytes, int startBytes, KvError expected) =>
        (new ScanRequest { LimitRecords = records, LimitBytes = bytes, Start = new byte[startBytes] }.Check()?.Code ?? KvError.None).ShouldBe(expected);

    /// <summary>A later release may give the others a meaning.</summary>
    [TestCase(0, 0ul, 0u, KvError.None)]
    [TestCase(2, 7ul, 1u, KvError.None)]
    [TestCase(2, 0ul, 0u, KvError.InvalidRequest)]
    [TestCase(0, 7ul, 1u, KvError.InvalidRequest)]
    [TestCase(0, 0ul, 1u, KvError.InvalidRequest)]
    public void An_export_request_begins_an_export_or_names_one(int node, ulong copy, uint number, KvError expected) =>
        (new ExportRequest(1, (ushort)node, copy, number).Check()?.Code ?? KvError.None).ShouldBe(expected);

    private static KvError CheckWrite(WriteMode mode, params WriteOperation[] operations)
    {
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, mode, operations));
        return WriteRequestView.Decode(body).Check()?.Code ?? KvError.None;
    }
}
