using System.Buffers;
using System.Buffers.Binary;
using System.IO.Hashing;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using KvStore.Tests.Protocol.Messages;
using Shouldly;

namespace KvStore.Tests.Fuzzing.Targets;

/// <summary>Frames as commit f1293fbd wrote them.</summary>
internal static class LegacyFrames
{
    public static byte[] FrameOf(FrameType type, ulong requestId, byte[] body, bool compress = false)
    {
        var frame = RandomMessages.Bytes(output => FrameWriter.Write(output, type, requestId, body, new FrameOptions(Compress: compress)));
        BinaryPrimitives.WriteUInt32LittleEndian(frame.AsSpan(4), (uint)XxHash3.HashToUInt64(frame.AsSpan(8)));
        return frame;
    }

    public static (FrameType Type, byte[] Body) Open(byte[] whole, FrameChecksum checksum = FrameChecksum.Xxh3)
    {
        var bytes = new ReadOnlySequence<byte>(whole);
        FrameReader.TryRead(ref bytes, Limits.FrameBytes, checksum, out var frame).ShouldBeTrue();
        using var body = FrameBody.Open(frame);
        return (frame.Type, body.Span.ToArray());
    }

    /// <summary>The body of a Write.</summary>
    public static byte[] Write(WriteMode mode, bool perPartition, params WriteOperation[] operations) => RandomMessages.Bytes(output =>
    {
        var writer = new WireWriter(output);
        writer.UInt8((byte)mode);
        writer.Bool(perPartition);
        writer.Count(operations.Length);
        writer.Bytes8([]);
        foreach (var operation in operations)
        {
            writer.UInt8((byte)operation.Kind);
            writer.UInt8((byte)operation.Condition.Kind);
            writer.UInt16((ushort)operation.Key.Length);
            writer.UInt32((uint)operation.Value.Length);
            writer.UInt64(operation.TtlMs);
            operation.Condition.Write(ref writer);
            writer.Bytes(operation.Key.Span);
            writer.Bytes(operation.Value.Span);
        }

        writer.Complete();
    });

    public static WriteOperation[] RandomOperations(Random random) =>
    [
        .. Enumerable.Range(0, random.Next(1, 5)).Select(_ => new WriteOperation(
            (WriteKind)random.Next(1, 3), random.GetItems<byte>([1, 2, 3], random.Next(1, 20)), random.GetItems<byte>([4, 5], random.Next(300)),
            TtlMs: (ulong)(random.Next(2) * random.NextInt64()),
            new WriteCondition((ConditionKind)random.Next(4), new WireRevision(7, (ulong)random.Next(), (ulong)random.NextInt64(), 2)))),
    ];
}
