using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Transport;

namespace KvStore.Core.Node.Etcd;

/// <summary>The body of the frames EtcdReadReply and EtcdWriteReply: u8 <see cref="GrpcCode"/>, then the response message, or the text of the error.</summary>
public static class CallReply
{
    /// <summary>Returns the encoded response.</summary>
    /// <exception cref="EtcdException">The call has failed.</exception>
    public static ReadOnlyMemory<byte> Decode(ReadOnlyMemory<byte> body) => body.Span switch
    {
        [(byte)GrpcCode.Ok, ..] => body[1..],
        [var code, .. var text] => throw EtcdException.Decoded((GrpcCode)code, Encoding.UTF8.GetString(text)),
        [] => throw new EtcdException(GrpcCode.Internal, "kvd: the primary's reply is empty"),
    };

    internal static void Encode(ByteBuffer output, IMessage response)
    {
        output.Append([(byte)GrpcCode.Ok]);
        response.WriteTo(output.Take(response.CalculateSize()));
    }

    internal static void Encode(ByteBuffer output, EtcdException failure) => output.Append([(byte)failure.Code, .. Encoding.UTF8.GetBytes(failure.Message)]);
}
