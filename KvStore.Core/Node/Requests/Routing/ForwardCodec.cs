using System.Buffers.Binary;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests.Routing;

/// <summary>A client's request inside a peer frame, and its reply: the bodies are those of the client protocol, so they are passed on as they are.</summary>
/// <remarks>
/// Forward: u8 frame type, u16 node that is to answer, u64 nanoseconds left, u64 host and u16 port of the client, body. ForwardReply: u8 frame type, body. The
/// request id is the forwarding node's own. A Forward may begin with u8 0 and the <see cref="Author"/>.
/// </remarks>
internal static class ForwardCodec
{
    private const int HeadSize = 21;

    /// <summary>Begins a Forward with its author, if there is one.</summary>
    public static void WriteAuthor(ByteBuffer buffer, Author? author)
    {
        if (author is null) return;
        var writer = new WireWriter(buffer);
        writer.UInt8(0);
        author.Encode(ref writer);
        writer.Complete();
    }

    /// <summary>Takes the author off a Forward. It is null if there is none. A malformed one takes the whole frame.</summary>
    public static Author? TakeAuthor(ref ReadOnlySpan<byte> frame)
    {
        if (frame is not [0, .. var rest]) return null;
        var reader = new WireReader(rest);
        frame = default;
        try
        {
            var author = Author.Decode(ref reader);
            frame = rest[reader.Position..];
            return author;
        }
        catch (WireException)
        {
            return null;
        }
    }

    public static void WriteRequest(ByteBuffer buffer, NodeId to, FrameType type, long remainingNs, in ClientAddress client, ReadOnlySpan<byte> body)
    {
        var head = buffer.Take(HeadSize);
        head[0] = (byte)type;
        BinaryPrimitives.WriteUInt16LittleEndian(head[1..], to.Value);
        BinaryPrimitives.WriteInt64LittleEndian(head[3..], Math.Max(0, remainingNs));
        BinaryPrimitives.WriteUInt64LittleEndian(head[11..], client.Host);
        BinaryPrimitives.WriteUInt16LittleEndian(head[19..], client.Port);
        buffer.Append(body);
    }

    public static bool TryReadRequest(
        ReadOnlySpan<byte> frame, out NodeId to, out FrameType type, out long remainingNs, out ClientAddress client, out ReadOnlySpan<byte> body)
    {
        to = default;
        type = default;
        remainingNs = 0;
        client = default;
        body = default;
        if (frame.Length < HeadSize) return false;
        type = (FrameType)frame[0];
        to = new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(frame[1..]));
        remainingNs = BinaryPrimitives.ReadInt64LittleEndian(frame[3..]);
        client = new ClientAddress(BinaryPrimitives.ReadUInt64LittleEndian(frame[11..]), BinaryPrimitives.ReadUInt16LittleEndian(frame[19..]));
        body = frame[HeadSize..];
        return remainingNs >= 0;
    }

    public static void WriteReply(ByteBuffer buffer, FrameType type, ReadOnlySpan<byte> body)
    {
        buffer.Take(1)[0] = (byte)type;
        buffer.Append(body);
    }

    public static bool TryReadReply(ReadOnlySpan<byte> frame, out FrameType type, out ReadOnlySpan<byte> body)
    {
        type = frame.Length > 0 ? (FrameType)frame[0] : default;
        body = frame.Length > 0 ? frame[1..] : default;
        return frame.Length > 0;
    }
}
