using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Etcd.Messages;
using KvStore.Daemon.Listeners.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.WebUtilities;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>A call through the JSON gateway, in the format of grpc-gateway 1. A stream has one line for each message, in a chunk of its own.</summary>
internal sealed class GatewayExchange : EtcdExchange
{
    /// <summary>The memory that formatting takes, in sizes of the encoded message: objects, a builder, a string and its bytes.</summary>
    private const int FormattingFactor = 5;

    private static readonly byte[] s_comma = [(byte)','];

    private bool _hasMessages;

    /// <summary>The end of a response that is sent in parts. Null before its first part.</summary>
    private byte[]? _end;

    public GatewayExchange(HttpExchange http)
        : base(http, new JsonFraming()) => (Response.Headers.ContentType, Response.Headers.XContentTypeOptions) = ("application/json", "nosniff");

    /// <summary>Patroni 3.0 ignores the message that cancels a watch, and would keep a stale cache.</summary>
    public override bool EndsWithLastWatch => true;

    public override ValueTask WriteAsync(IMessage message) =>
        SendDocumentAsync(IsStream ? (byte[])[.. "{\"result\":"u8, .. JsonFraming.Format(message).Span, .. "}\n"u8] : JsonFraming.Format(message));

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> encoded, MessageParser parser)
    {
        if (encoded.Length > PartBytes && !Reservation.TryAdd((long)FormattingFactor * encoded.Length)) throw NoMemoryForResponse;
        await WriteAsync(parser.ParseFrom(encoded.Span));
    }

    public override async ValueTask WritePartAsync(ReadOnlyMemory<byte> encoded, long laterBytes)
    {
        if (!Reservation.TryAdd(encoded.Length)) throw NoMemoryForResponse;
        var part = RangeResponse.Parser.ParseFrom(encoded.Span);
        foreach (var record in part.Kvs)
        {
            await SendAsync(_end is null ? [.. JsonFraming.Format(new EmptyResponse { Header = part.Header }).Span[..^1], .. ",\"kvs\":["u8] : s_comma);
            _end ??= [.. "],"u8, .. JsonFraming.Format(new RangeResponse { More = part.More, Count = part.Count }).Span[1..]];
            foreach (var piece in JsonFraming.FormatInPieces(record)) await SendAsync(piece);
        }

        if (laterBytes == 0) await SendAsync(_end);
        await FlushAsync();
        Reservation.Release(encoded.Length);
    }

    public override ValueTask EndAsync(EtcdException? failure)
    {
        // A document that has begun cannot become an error, and must not look complete.
        if (failure is not null && _end is not null) Http.Feature<IHttpRequestLifetimeFeature>().Abort();
        if (failure is null || _end is not null) return default;
        var (code, status) = ((int)failure.Code, StatusOf(failure.Code));
        var (text, phrase) = (JsonEncodedText.Encode(failure.Message, JavaScriptEncoder.UnsafeRelaxedJsonEscaping), ReasonPhrases.GetReasonPhrase(status));
        if (!_hasMessages) Response.StatusCode = status;
        return SendDocumentAsync(Encoding.UTF8.GetBytes(IsStream
            ? $$$"""{"error":{"grpc_code":{{{code}}},"http_code":{{{status}}},"message":"{{{text}}}","http_status":"{{{phrase}}}"}}""" + "\n"
            : $$"""{"error":"{{text}}","code":{{code}},"message":"{{text}}"}"""));
    }

    private static int StatusOf(GrpcCode code) => code switch
    {
        GrpcCode.InvalidArgument or GrpcCode.OutOfRange or GrpcCode.FailedPrecondition => 400,
        GrpcCode.Unauthenticated => 401,
        GrpcCode.PermissionDenied => 403,
        GrpcCode.NotFound => 404,
        GrpcCode.ResourceExhausted => 429,
        GrpcCode.Unimplemented => 501,
        GrpcCode.Unavailable => 503,
        GrpcCode.DeadlineExceeded => 504,
        _ => 500,
    };

    private async ValueTask SendDocumentAsync(ReadOnlyMemory<byte> document)
    {
        if (!_hasMessages)
        {
            // By default, nginx holds events back until its buffer is full.
            if (IsStream) Response.Headers["X-Accel-Buffering"] = "no";
            else Response.Headers.ContentLength = document.Length;

            // A connection without a slot would be closed at its handshake timeout, perhaps under a later request.
            if (!Connection.HasSlot && !Http.IsHttp2) Response.Headers.Connection = "close";
        }

        _hasMessages = true;
        if (IsStream)
        {
            if ((await Output.WriteAsync(document)).IsCompleted) throw new OperationCanceledException();
            return;
        }

        // At the end of a call, Kestrel does not flush the rest of an HTTP/1.1 response that has begun and has a length.
        await SendAsync(document);
        if (Response.HasStarted) await FlushAsync();
    }
}
