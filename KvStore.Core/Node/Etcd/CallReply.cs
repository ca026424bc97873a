using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Core.Node.Transport;

namespace KvStore.Core.Node.Etcd;

/// <summary>The body of the frames EtcdReadReply and EtcdWriteReply: u8 <see cref="GrpcCode"/>, then the response message, or the text of the error.</summary>
/// <remarks>A part of a range that is not the last begins with u8 255, u32 length and a <see cref="RangeRest"/>.</remarks>
public static class CallReply
{
    private const byte HasRest = byte.MaxValue;
    private const int RestAt = 1 + sizeof(uint);

    /// <summary>Returns the encoded response.</summary>
    /// <exception cref="EtcdException">The call has failed.</exception>
    public static ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> body) => body.Span switch
    {
        [(byte)GrpcCode.Ok, ..] => body[1..],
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

    internal static void Encode(ByteBuffer output, IMessage response, RangeRest? rest = null)
    {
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
