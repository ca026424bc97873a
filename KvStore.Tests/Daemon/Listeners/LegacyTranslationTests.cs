using KvStore.Daemon.Listeners.Legacy;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol;
using KvStore.Tests.Protocol.Messages;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Daemon.Listeners;

/// <summary>The translations against the bytes that commit f1293fbd wrote for the same messages.</summary>
internal sealed class LegacyTranslationTests
{
    private const ulong RecordedHintEpoch = 9;

    [Test]
    public void A_recorded_request_becomes_todays([Values("write", "get", "scan", "topology", "status", "explain")] string name)
    {
        var (type, body) = Recorded(name);
        Request(type, body).ShouldBe(Todays(name).Body);
    }

    [Test]
    public void Todays_reply_becomes_the_recorded_one(
        [Values("error", "write-reply", "get-reply", "scan-reply", "topology-reply", "explain-reply")] string name)
    {
        var (type, body) = Todays(name);
        Reply(type, body).ShouldBe(Recorded(name).Body);
    }

    [Test]
    public void A_status_has_the_recorded_layout_and_counts_no_records()
    {
        const int stateAt = 2;
        const int recordsAt = 59;
        var status = StatusReply.Decode(Todays("status-reply").Body) with { LagMs = 38 };
        var expected = Recorded("status-reply").Body;
        expected.AsSpan(recordsAt, sizeof(ulong)).Clear();
        Reply(FrameType.StatusReply, RandomMessages.Bytes(status.Encode)).ShouldBe(expected);
        Reply(FrameType.StatusReply, RandomMessages.Bytes((status with { State = NodeState.Cloned }).Encode))[stateAt].ShouldBe((byte)NodeState.Starting);
    }

    [Test]
    public void A_batch_keeps_its_conditions_and_times_to_live()
    {
        var random = new Random(1);
        for (var i = 0; i < 200; i++)
        {
            var (mode, perPartition, operations) = ((WriteMode)random.Next(1, 3), random.Next(2) == 0, LegacyFrames.RandomOperations(random));
            Request(FrameType.Write, LegacyFrames.Write(mode, perPartition, operations))
                .ShouldBe(RandomMessages.Bytes(output => WriteRequest.Encode(output, mode, operations, perPartition)));
        }
    }

    [Test]
    public void The_recorded_batch_is_refused_only_for_its_idempotency_id()
    {
        var body = Recorded("write-batch").Body;
        Should.Throw<WireException>(() => Request(FrameType.Write, body)).Message.ShouldContain("idempotency ids");
        var translated = WriteRequestView.Decode(Request(FrameType.Write, [.. body[..4], 0, .. body[9..]]));
        translated.Operations.ToArray().ShouldBe(WriteRequestView.Decode(Todays("write-batch").Body).Operations.ToArray());
    }

    [TestCase(KvError.ConditionFailed, KvError.ConditionFailed)]
    [TestCase(KvError.AlreadyInitialized, KvError.AlreadyInitialized)]
    [TestCase(KvError.Starting, KvError.Unavailable)]
    [TestCase(KvError.IdExpired, KvError.Internal)]
    public void An_error_has_a_code_that_the_client_knows(KvError code, KvError known) =>
        BitConverter.ToUInt16(Reply(FrameType.Error, RandomMessages.Bytes(ErrorReply.Refusal(code, "", isWrite: true).Encode))).ShouldBe((ushort)known);

    /// <summary>The client would read the missing nodes as the next result.</summary>
    [Test]
    public void A_result_loses_the_fields_that_were_added_at_its_end()
    {
        var failed = new WriteResult { Outcome = Outcome.NotApplied, Error = KvError.NoQuorum, Message = "1 of 3" };
        Results(failed with { Missing = [new MissingNode(2, "down")] }).ShouldBe(Results(failed));

        static byte[] Results(WriteResult result) =>
            Reply(FrameType.WriteReply, RandomMessages.Bytes(output => WriteReply.Encode(output, WriteMode.Strong, [result, result])));
    }

    [Test]
    public void An_old_node_is_neither_a_peer_nor_a_probe()
    {
        Should.Throw<WireException>(() => LegacyRequests.DecodeHello(RandomMessages.Bytes(new Hello { Role = ConnectionRole.Peer }.Encode)));
        LegacyRequests.DecodeHello(RandomMessages.Bytes(new Hello { Incarnation = 5 }.Encode)).Incarnation.ShouldBe(0UL);
    }

    private static (FrameType Type, byte[] Body) Recorded(string name) => LegacyFrames.Open(LegacyFrames.Recorded[name]);

    private static (FrameType Type, byte[] Body) Todays(string name) => LegacyFrames.Open(DocumentedExamples.All[name], FrameChecksum.Crc32C);

    private static byte[] Request(FrameType type, byte[] body)
    {
        using var buffer = new FrameBuffer();
        return LegacyRequests.Decode(type, body, buffer).ToArray();
    }

    private static byte[] Reply(FrameType type, byte[] body)
    {
        using var buffer = new FrameBuffer();
        return LegacyReplies.Encode(type, body, buffer, RecordedHintEpoch).ToArray();
    }
}
