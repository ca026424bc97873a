using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Protocol.Messages;

/// <summary>Every decoder: gives back what was encoded, and meets hostile bytes with nothing but <see cref="WireException"/>.</summary>
internal sealed class MessageCodecTests
{
    private static readonly int Seed = Environment.TickCount & 0xffff;

    [TestCaseSource(typeof(RandomMessages), nameof(RandomMessages.All))]
    public void A_message_survives_decoding_and_encoding(MessageCase message)
    {
        for (var seed = Seed; seed < Seed + 500; seed++)
        {
            var body = message.Make(new Random(seed));
            message.Again(body).ShouldBe(body, $"seed {seed}");
        }
    }

    [TestCaseSource(typeof(RandomMessages), nameof(RandomMessages.Requests))]
    public void Every_shortened_request_is_refused(MessageCase message)
    {
        for (var seed = Seed; seed < Seed + 10; seed++)
        {
            var body = message.Make(new Random(seed));
            for (var length = 0; length < body.Length; length++)
                Should.Throw<WireException>(() => message.Again(body.AsMemory(0, length)), $"seed {seed}, {length} of {body.Length} bytes");
        }
    }

    /// <summary>What a later release put there could change what the request means.</summary>
    [TestCaseSource(typeof(RandomMessages), nameof(RandomMessages.Requests))]
    public void A_request_with_bytes_behind_its_last_field_is_refused(MessageCase message)
    {
        var body = message.Make(new Random(Seed));
        Should.Throw<WireException>(() => message.Again((byte[])[.. body, 0]), $"seed {Seed}").Message.ShouldContain("1 bytes");
    }

    [Test]
    public void A_new_token_cannot_lose_its_read_prefixes_by_truncation()
    {
        var token = new AccessToken("shop", AccessRole.Write) { Hash = AccessToken.HashOf([]), ReadPrefixes = [new byte[1]] };
        var body = RandomMessages.Bytes(new ChangeRequest.Admit(token).Encode);
        ((ChangeRequest.Admit)ChangeRequest.Decode(body)).Token.ReadPrefixes.Count.ShouldBe(1);
        for (var length = 0; length < body.Length; length++)
            Should.Throw<WireException>(() => ChangeRequest.Decode(body.AsSpan(0, length)));
    }

    [Test]
    public void An_element_of_a_request_with_bytes_behind_its_last_field_is_refused()
    {
        var body = RandomMessages.Bytes(new ChangeRequest.Rebalance([("n1", 2u)]).Encode);
        body[4]++; // the length of the element
        Should.Throw<WireException>(() => ChangeRequest.Decode((byte[])[.. body, 0])).Message.ShouldContain("1 bytes");
    }

    [TestCaseSource(typeof(RandomMessages), nameof(RandomMessages.Replies))]
    public void What_a_later_release_says_behind_a_reply_is_ignored(MessageCase message)
    {
        var body = message.Make(new Random(Seed));
        message.Again((byte[])[.. body, 1, 2, 3]).ShouldBe(body, $"seed {Seed}");
    }

    [Test]
    public void A_consistency_that_only_a_later_release_knows_spoils_no_page()
    {
        var body = RandomMessages.Bytes(output => ScanReply.Encode(output, new ScanPage { Records = [], More = true, Achieved = (ReadConsistency)9 }));
        ScanReply.Decode(body).More.ShouldBeTrue();
    }

    [Test]
    public void A_flag_that_only_a_later_release_knows_makes_no_deletion_of_a_conflict()
    {
        var body = RandomMessages.Bytes(new Conflict { Reason = ConflictReason.LaterWrite, Ticks = 1, Node = 1, Key = new byte[1] }.Encode);
        body[1] = 2;
        Conflict.Decode(body).IsDeletion.ShouldBeFalse();
    }

    /// <summary>A later version may change everything behind the versions, and must be told that it is too new.</summary>
    [Test]
    public void A_Hello_of_other_versions_is_read_up_to_them() =>
        Hello.Decode([.. "KVD1"u8, 9, 10, 77]).ShouldBe(new Hello { MinVersion = 9, MaxVersion = 10 });

    [Test]
    public void What_an_earlier_release_does_not_say_at_the_end_is_0()
    {
        var whole = RandomMessages.Bytes(new HelloAck { Node = 3, TopologyVersion = 12, FeatureLevel = 0 }.Encode);
        HelloAck.Decode(whole.AsSpan(0, whole.Length - 23)).ShouldBe(HelloAck.Decode(whole));
        Should.Throw<WireException>(() => HelloAck.Decode(whole.AsSpan(0, whole.Length - 2))).Error.ShouldBe(WireError.Truncated);
    }

    [TestCaseSource(typeof(RandomMessages), nameof(RandomMessages.All))]
    public void Corrupt_and_random_bodies_throw_one_exception_and_take_little_memory(MessageCase message)
    {
        for (var seed = Seed; seed < Seed + 3000; seed++)
        {
            var random = new Random(seed);
            var body = seed % 4 == 0 ? new byte[random.Next(400)] : message.Make(random);
            if (seed % 4 == 0) random.NextBytes(body);
            for (var i = random.Next(1, 6); i > 0 && body.Length > 0; i--) Corruption(body, random);
            var before = GC.GetAllocatedBytesForCurrentThread();
            try
            {
                message.Again(body);
            }
            catch (WireException)
            {
            }
            catch (Exception exception)
            {
                Assert.Fail($"seed {seed}: {exception}");
            }

            // Lists of small elements and the second encoding cost a multiple of the body's size, and an exception a fixed part. A trusted length would cost
            // megabytes.
            (GC.GetAllocatedBytesForCurrentThread() - before).ShouldBeLessThan(200_000 + (100L * body.Length), $"seed {seed}");
        }
    }

    [Test]
    public void A_count_is_not_believed_before_its_elements_are_here()
    {
        var body = new byte[] { 0xff, 0xff, 0, 0 };
        Should.Throw<WireException>(() => GetReply.Decode(body)).Error.ShouldBeOneOf(WireError.Malformed, WireError.Truncated);
    }

    [TestCase((ushort)1, "a")]
    [TestCase((ushort)2, "k", "")]
    public void A_view_reads_its_operations_in_place(ushort count, params string[] keys)
    {
        var operations = keys.Select(key => new WriteOperation(WriteKind.Put, System.Text.Encoding.UTF8.GetBytes(key), new byte[] { 7, 8 }, 99)).ToArray();
        var body = RandomMessages.Bytes(output => WriteRequest.Encode(output, WriteMode.Strong, operations, requestId: "id"u8));
        var view = WriteRequestView.Decode(body);
        view.Count.ShouldBe(count);
        view.RequestId.SequenceEqual("id"u8).ShouldBeTrue();
        var seen = new List<string>();
        foreach (var operation in view)
        {
            seen.Add(System.Text.Encoding.UTF8.GetString(operation.Key));
            operation.Value.ToArray().ShouldBe([7, 8]);
            operation.ExpiryMs.ShouldBe(99UL);
        }

        seen.ShouldBe(keys);
        view.First.Key.SequenceEqual(operations[0].Key.Span).ShouldBeTrue();
    }

    [Test]
    public void Decoding_hot_requests_allocates_nothing()
    {
        var key = new byte[16];
        var value = new byte[256];
        var output = new FrameBuffer();
        var bytes = 0L;
        for (var round = 0; round < 2; round++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            for (var i = 0; i < 1000; i++)
            {
                output.Clear();
                var start = FrameWriter.Begin(output, FrameType.Write, 7);
                WriteRequest.Encode(output, WriteMode.Fast, WriteKind.Put, key, value);
                FrameWriter.End(output, start);
                var received = new System.Buffers.ReadOnlySequence<byte>(output.WrittenMemory);
                FrameReader.TryRead(ref received, Limits.FrameBytes, out var frame).ShouldBeTrueFast();
                using var body = FrameBody.Open(frame);
                var view = WriteRequestView.Decode(body.Span);
                (view.First.Value.Length == 256 && view.Check() is null).ShouldBeTrueFast();
            }

            bytes = GC.GetAllocatedBytesForCurrentThread() - before;
        }

        // The sequence over a memory allocates nothing, and neither does anything else; the first round warmed up.
        bytes.ShouldBeLessThan(1000);
    }

    private static void Corruption(byte[] body, Random random)
    {
        var at = random.Next(body.Length);
        switch (random.Next(3))
        {
            case 0:
                body[at] ^= (byte)(1 << random.Next(8));
                break;
            case 1:
                body[at] = 0xff;
                break;
            default:
                body.AsSpan(at, Math.Min(4, body.Length - at)).Fill((byte)random.Next(256));
                break;
        }
    }
}

/// <summary>Assertions that cost nothing when they hold.</summary>
internal static class FastAssertions
{
    public static void ShouldBeTrueFast(this bool condition)
    {
        if (!condition) Assert.Fail("expected true");
    }
}
