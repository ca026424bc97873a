using System.Buffers;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using NUnit.Framework;
using Shouldly;

namespace KvStore.Tests.Processes.Clients;

/// <summary>A client of a later release talks to nodes of this one. They accept it, and refuse what they do not know without any effect.</summary>
[TestFixture]
[Parallelizable]
internal sealed class LaterClientTests
{
    private static readonly byte[] Key = "new"u8.ToArray();

    [Test]
    public async Task Is_told_what_a_node_does_not_know()
    {
        using var connection = await RawConnection.OpenAsync(SharedCluster.Open.Nodes[0]);
        var ack = HelloAck.Decode(await connection.AskAsync(FrameType.Hello, output =>
        {
            new Hello { Name = "later", MaxVersion = 9, Features = (Features)ulong.MaxValue & ~Features.AcceptsLz4 }.Encode(output);
            output.Write<byte>([1, 2, 3]);
        }));
        ack.Version.ShouldBe((byte)1);

        await IsRefused(FrameType.Write, [.. Put(), 1]);
        await IsRefused(FrameType.Write, Changed(Put(), at: 1, to: 0x80));
        await IsRefused(FrameType.Get, Changed(Get(), at: 1, to: 0x80));
        await IsRefused(FrameType.Get, Changed(Get(), at: 6, to: 2));
        await IsRefused(FrameType.Topology, [0]);
        await IsRefused(FrameType.Status, [0]);
        await IsRefused((FrameType)0x16, [1, 2, 3]);
        GetReply.DecodeSingle(await connection.AskAsync(FrameType.Get, output => output.Write(Get()))).Found.ShouldBeFalse();

        async Task IsRefused(FrameType type, byte[] body)
        {
            var error = ErrorReply.Decode(await connection.AskAsync(type, output => output.Write(body)));
            (error.Code, error.Outcome)
                .ShouldBe((KvError.InvalidRequest, type == FrameType.Write ? Outcome.NotApplied : Outcome.None), $"{type}: {error.Message}");
        }
    }

    private static byte[] Changed(byte[] body, int at, byte to)
    {
        body[at] = to;
        return body;
    }

    private static byte[] Put()
    {
        var output = new ArrayBufferWriter<byte>();
        WriteRequest.Encode(output, WriteMode.Strong, WriteKind.Put, Key, "value"u8);
        return output.WrittenSpan.ToArray();
    }

    private static byte[] Get()
    {
        var output = new ArrayBufferWriter<byte>();
        GetRequest.Encode(output, ReadConsistency.Local, Key);
        return output.WrittenSpan.ToArray();
    }
}
