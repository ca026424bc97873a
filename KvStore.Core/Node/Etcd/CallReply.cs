using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Transport;

namespace KvStore.Core.Node.Etcd;

/// <summary>The body of the frames EtcdReadReply and EtcdWriteReply: u8 <see cref="GrpcCode"/>, then the response message, or the text of the error.</summary>
/// <remarks>
/// A part of a range that is not the last begins with u8 255, u32 length and a <see cref="RangeRest"/>. At feature level 3, the reply to a write begins with
/// u8 254 and the u64 index of its log entry.
/// </remarks>
internal static class CallReply
{
    private const byte HasRest = byte.MaxValue;
    private const byte HasIndex = 254;
    private const int RestAt = 1 + sizeof(uint);

    /// <summary>Returns the encoded response.</summary>
    /// <exception cref="EtcdException">The call has failed.</exception>
    public static ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> body) => body.Span switch
    {
        [(byte)GrpcCode.Ok, ..] => body[1..],
        [HasIndex, _, _, _, _, _, _, _, _, (byte)GrpcCode.Ok, ..] => body[(2 + sizeof(ulong))..],
        [var code, .. var text] => throw EtcdException.Decoded((GrpcCode)code, Encoding.UTF8.GetString(text)),
        [] => throw new EtcdException(GrpcCode.Internal, "kvd: the primary's reply is empty"),
    };

    /// <inheritdoc cref="Decode(ReadOnlyMemory{byte})"/>
    internal static ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> body, out RangeRest? rest)
    {
        rest = null;
        if (body.Span is not [HasRest, ..]) return Decode(body);
        try
        {
            var length = BinaryPrimitives.ReadInt32LittleEndian(body.Span[1..]);
            rest = RangeRest.Parser.ParseFrom(body.Span.Slice(RestAt, length));
            return Decode(body[(RestAt + length)..]);
        }
        catch (Exception malformed) when (malformed is ArgumentOutOfRangeException or InvalidProtocolBufferException)
        {
            throw new EtcdException(GrpcCode.Internal, "kvd: the primary's reply is malformed");
        }
    }

    /// <summary>Returns the log index of a write, or 0.</summary>
    internal static ulong IndexOf(ReadOnlySpan<byte> body) =>
        body is [HasIndex, ..] && BinaryPrimitives.TryReadUInt64LittleEndian(body[1..], out var index) ? index : 0;

    /// <summary>Returns the revision in the header of a response, or 0. It does not parse the records.</summary>
    internal static long RevisionOf(ReadOnlySpan<byte> body)
    {
        // The header is the first field of every response, and its length fits into one byte.
        const byte HeaderTag = 0x0A;
        try
        {
            if (body is [HasIndex, ..]) body = body[(1 + sizeof(ulong))..];
            if (body is [HasRest, ..]) body = body[(RestAt + BinaryPrimitives.ReadInt32LittleEndian(body[1..]))..];
            return body is [(byte)GrpcCode.Ok, HeaderTag, var length, .. var fields]
                ? ResponseHeader.Parser.ParseFrom(fields[..length]).Revision
                : 0;
        }
        catch (Exception malformed) when (malformed is ArgumentOutOfRangeException or InvalidProtocolBufferException)
        {
            return 0;
        }
    }

    internal static void Encode(ByteBuffer output, IMessage response, RangeRest? rest = null, ulong index = 0)
    {
        if (index != 0)
        {
            output.Append([HasIndex]);
            BinaryPrimitives.WriteUInt64LittleEndian(output.Take(sizeof(ulong)), index);
        }

        if (rest is not null)
        {
            output.Append([HasRest]);
            BinaryPrimitives.WriteInt32LittleEndian(output.Take(sizeof(uint)), rest.CalculateSize());
            rest.WriteTo(output.Take(rest.CalculateSize()));
        }

        output.Append([(byte)GrpcCode.Ok]);
        response.WriteTo(output.Take(response.CalculateSize()));
    }

    internal static void Encode(ByteBuffer output, EtcdException failure) => output.Append([(byte)failure.Code, .. Encoding.UTF8.GetBytes(failure.Message)]);
}
