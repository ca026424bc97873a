using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Listeners.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>A call over gRPC. Its status is in the trailers, or in the headers if there was no message.</summary>
internal sealed class GrpcExchange : EtcdExchange
{
    public const string ContentType = "application/grpc";

    private readonly byte[] _head = new byte[GrpcFraming.HeadBytes];
    private bool _hasMessages;

    public GrpcExchange(HttpExchange http)
        : base(http, new GrpcFraming()) => Response.Headers.ContentType = ContentType;

    public override ValueTask WriteAsync(IMessage message) => WriteAsync(message.ToByteArray());

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> encoded, MessageParser parser) => WriteAsync(encoded);

    /// <summary>A parser appends the records of the later parts to those of the first.</summary>
    public override ValueTask WritePartAsync(ReadOnlyMemory<byte> encoded, long laterBytes) =>
        _hasMessages ? SendAsync(encoded) : WriteAsync(encoded, laterBytes);

    public override ValueTask EndAsync(EtcdException? failure)
    {
        var fields = _hasMessages ? Http.Feature<IHttpResponseTrailersFeature>().Trailers : Response.Headers;
        fields.GrpcStatus = failure is null ? "0" : $"{(int)failure.Code}";
        if (failure?.Code == GrpcCode.Unimplemented) fields.GrpcAcceptEncoding = "identity";
        if (failure is not null) fields.GrpcMessage = PercentEncoded(failure.Message);
        return default;
    }

    private static string PercentEncoded(string text) => !text.AsSpan().ContainsAnyExceptInRange(' ', '~') && !text.Contains('%') ? text :
        string.Concat(Encoding.UTF8.GetBytes(text).Select(letter => letter is >= 0x20 and <= 0x7e and not (byte)'%' ? $"{(char)letter}" : $"%{letter:X2}"));

    private async ValueTask WriteAsync(ReadOnlyMemory<byte> encoded, long laterBytes = 0)
    {
        if (!_hasMessages) await Http.Feature<IHttpResponseBodyFeature>().StartAsync();
        _hasMessages = true;
        BinaryPrimitives.WriteInt32BigEndian(_head.AsSpan(1), checked((int)(encoded.Length + laterBytes)));
        await SendAsync(_head);
        await SendAsync(encoded);
    }
}
