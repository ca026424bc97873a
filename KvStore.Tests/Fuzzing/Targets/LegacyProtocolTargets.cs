using System.Buffers;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Legacy;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>The translations for clients of commit f1293fbd. They throw only <see cref="WireException"/>.</summary>
internal static class LegacyProtocolTargets
{
    private static readonly FrameType[] s_replies =
    [
        FrameType.Error, FrameType.WriteReply, FrameType.GetReply, FrameType.ScanReply, FrameType.TopologyReply, FrameType.StatusReply, FrameType.ExplainReply,
    ];

    public static IEnumerable<IDecoderTarget> All =>
    [
        new DecoderTarget
        {
            Name = "legacy-hello",
            Covers = [$"{nameof(LegacyRequests)}.{nameof(LegacyRequests.DecodeHello)}", nameof(ProtocolDetection), nameof(LegacyChecksum)],
            Valid = random => LegacyFrames.FrameOf(FrameType.Hello, 0, RandomMessages.Bytes(new Hello { Name = $"{random.Next()}" }.Encode)),
            Read = ReadHello,
            Refuses = [typeof(WireException)],
            Checksums = frame =>
            {
                if (frame.Length >= Frame.HeaderSize) LegacyChecksum.Seal(frame);
            },
        },
        new DecoderTarget
        {
            Name = "legacy-write",
            Covers = [$"{nameof(LegacyRequests)}.{nameof(LegacyRequests.Decode)}"],
            Valid = random => LegacyFrames.Write((WriteMode)random.Next(1, 3), random.Next(2) == 0, LegacyFrames.RandomOperations(random)),
            Read = body =>
            {
                using var buffer = new FrameBuffer();
                return Decoded.Of(WriteRequestView.Decode(LegacyRequests.Decode(FrameType.Write, body.Span, buffer)).Encoded.ToArray());
            },
            Refuses = [typeof(WireException)],
        },
        new DecoderTarget
        {
            Name = "legacy-replies",
            Covers = [nameof(LegacyReplies)],
            Valid = RandomReply,
            Read = input =>
            {
                using var buffer = new FrameBuffer();
                if (input.IsEmpty) return Decoded.Refused;
                return Decoded.Of([input.Span[0], .. LegacyReplies.Encode((FrameType)input.Span[0], input.Span[1..], buffer, hintEpoch: 1)]);
            },
            Refuses = [typeof(WireException)],
        },
    ];

    private static Decoded ReadHello(ReadOnlyMemory<byte> input)
    {
        var bytes = new ReadOnlySequence<byte>(input);
        if (ProtocolDetection.Of(bytes) != PortProtocol.Legacy) return Decoded.Refused;
        if (!FrameReader.TryRead(ref bytes, Limits.HandshakeFrameBytes, FrameChecksum.Xxh3, out var frame))
            throw new InvalidOperationException("the protocol was detected before the frame was complete");
        using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
        return Decoded.Of(RandomMessages.Bytes(LegacyRequests.DecodeHello(body.Span).Encode));
    }

    /// <summary>The frame type, followed by the body.</summary>
    private static byte[] RandomReply(Random random)
    {
        var type = s_replies[random.Next(s_replies.Length)];
        return [(byte)type, .. RandomMessages.All.Single(message => message.Name == $"{type}").Make(random)];
    }
}
