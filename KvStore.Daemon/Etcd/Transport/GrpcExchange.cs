using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Wire;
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

        // An unknown method may be a stream, whose client waits for the status.
        // A caller without a connection slot must not keep a stream open.
        var awaitsRequest = failure is { Code: not GrpcCode.Unimplemented } && !IsStream && Connection.HasSlot;
        return awaitsRequest ? SkipRequestAsync() : default;
    }

    private static string PercentEncoded(string text) => !text.AsSpan().ContainsAnyExceptInRange(' ', '~') && !text.Contains('%') ? text :
        string.Concat(Encoding.UTF8.GetBytes(text).Select(letter => letter is >= 0x20 and <= 0x7e and not (byte)'%' ? $"{(char)letter}" : $"%{letter:X2}"));

    /// <summary>
    /// Discards the rest of a failed call's request. Kestrel resets a stream that ends before its request, and visits
    /// all such streams after each frame, so thousands of them stall the connection. It forgets a stream after five
    /// seconds, and closes the whole connection if data for it comes later.
    /// </summary>
    private async ValueTask SkipRequestAsync()
    {
        Connection.CountFailedCall(1);
        try
        {
            var hasRead = Http.Body.TryRead(out var read);
            if (hasRead) Http.Body.AdvanceTo(read.Buffer.End);
            if (read.IsCompleted) return;
            using var end = CancellationTokenSource.CreateLinkedTokenSource(Connection.Closing);
            end.CancelAfter(Limits.StalledConnectionMs);
            while (!read.IsCompleted)
            {
                read = await Http.Body.ReadAsync(end.Token);
                Http.Body.AdvanceTo(read.Buffer.End);
            }
        }
        catch (Exception cause) when (cause is OperationCanceledException or IOException)
        {
            // The client has left or stalls, or the node ends the connection.
        }
        finally
        {
            Connection.CountFailedCall(-1);
        }
    }

    private async ValueTask WriteAsync(ReadOnlyMemory<byte> encoded, long laterBytes = 0)
    {
        if (!_hasMessages) await Http.Feature<IHttpResponseBodyFeature>().StartAsync();
        _hasMessages = true;
        BinaryPrimitives.WriteInt32BigEndian(_head.AsSpan(1), checked((int)(encoded.Length + laterBytes)));
        await SendAsync(_head);
        await SendAsync(encoded);
    }
}
