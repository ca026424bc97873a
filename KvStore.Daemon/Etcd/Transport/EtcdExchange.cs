using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using KvStore.Core.Node.Etcd;
using KvStore.Core.Node.Replicas.Writes;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners;
using KvStore.Daemon.Listeners.Http;
using KvStore.Protocol.Wire;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Daemon.Etcd.Transport;

/// <summary>One call as its method sees it, whether it came by gRPC or through the JSON gateway: messages in, messages out, and a status.</summary>
internal abstract class EtcdExchange(HttpExchange http, IMessageFraming framing) : IDisposable
{
    /// <summary>Output leaves in parts of this size, so that no second copy of it waits for a slow client. An event loop parses no more than this.</summary>
    protected const int PartBytes = 64 << 10;

    private int _unflushed;

    public EtcdConnection Connection { get; } = http.Feature<EtcdConnection>();

    public HttpExchange Http => http;

    /// <summary>The memory of the call. What is left of it is released when the call ends.</summary>
    public MemoryReservation Reservation { get; } = new(http.Feature<EtcdConnection>().Memory);

    /// <summary>The session token. etcd reads only the first, and Python's etcd3 sends it twice.</summary>
    public string? Token =>
        http.FirstOf("token") ?? http.FirstOf("Authorization") ?? http.FirstOf("Grpc-Metadata-token");

    /// <summary>Null if the method needs no token, and the caller has shown none.</summary>
    public Login? Login { get; set; }

    /// <summary>The caller as of now. A stream asks for each message, because its token may have been changed or revoked.</summary>
    /// <exception cref="EtcdException">The token is no longer valid.</exception>
    public Principal Principal => Login is { } login && login.Revalidate() && login.Principal is { } principal ? principal : throw EtcdAccess.InvalidToken;

    /// <summary>The client's own time limit, if it has one.</summary>
    public TimeSpan? Timeout { get; } = GrpcTimeout.Parse(http.Header("grpc-timeout"));

    /// <summary>Whether the client wants its stream to fail without a leader, instead of trying another node.</summary>
    public bool RequiresLeader => (http.FirstOf("hasleader") ?? http.FirstOf("Grpc-Metadata-hasleader")) == "true";

    /// <summary>Whether the client takes the end of the stream as the end of its last watch.</summary>
    public virtual bool EndsWithLastWatch => false;

    /// <summary>Whether the method's response is a stream of messages.</summary>
    public bool IsStream { get; set; }

    public bool IsCancelled => http.Feature<IHttpRequestLifetimeFeature>().RequestAborted.IsCancellationRequested;

    /// <summary>Whether the call may have had an effect. Its failure must then say "outcome unknown", and not "refused".</summary>
    public bool MayHaveWritten { get; set; }

    /// <summary>Whether the listener needs the outcome of a request even if the client has left, or is late.</summary>
    public bool MustFinish { get; set; }

    /// <summary>Whether the call ends with "too many requests", although its method has thrown nothing.</summary>
    public bool IsShed { get; set; }

    /// <summary>The flow of its writes. Null unless <see cref="EtcdMethod.MayBeShed"/>.</summary>
    public WriteFlow? Flow { get; set; }

    /// <summary>Writes leave some memory to renewals, deletions, reads, and the writes that are in progress.</summary>
    public bool MayTakeMemory => Flow is not { TakesSpace: true } || !Connection.Memory.IsNearlyFull;

    /// <summary>Whether the node has refused the call for overload, and so has counted it.</summary>
    public bool WasRefusedByNode { get; set; }

    public EtcdException NoMemoryForResponse => MayHaveWritten ? EtcdException.TimedOut : EtcdException.TooManyRequests;

    protected IHttpResponseFeature Response { get; } = http.Feature<IHttpResponseFeature>();

    protected PipeWriter Output => field ??= http.Feature<IHttpResponseBodyFeature>().Writer;

    /// <summary>Returns a token that is cancelled when the client has left, or the node ends the connection.</summary>
    public CancellationTokenSource LinkEnd() =>
        CancellationTokenSource.CreateLinkedTokenSource(http.Feature<IHttpRequestLifetimeFeature>().RequestAborted, Connection.Closing);

    /// <summary>Returns the next message of the request, or null after the last one.</summary>
    /// <exception cref="EtcdException">The message is malformed or too large, or there is no memory for it.</exception>
    public async ValueTask<T?> ReadAsync<T>(CancellationToken cancellation = default)
        where T : class, IMessage<T>, new()
    {
        using var message = new FrameBuffer();
        var reserved = 0;
        try
        {
            while (true)
            {
                var read = await http.Body.ReadAsync(cancellation);
                if (Take(read.Buffer, message, ref reserved)) break;
                if (!read.IsCompleted) continue;
                return framing.IsBetweenMessages ? null : throw new EtcdException(GrpcCode.InvalidArgument, "kvd: the request ends within a message");
            }

            if (message.Length > PartBytes) await Task.Yield();
            return framing.Parse<T>(message.Written);
        }
        finally
        {
            Reservation.Release(reserved);
        }
    }

    /// <summary>Reads a request of one message. A caller without a token may keep its connection, but not the memory of an unfinished one.</summary>
    public async ValueTask<T> ReadSingleAsync<T>()
        where T : class, IMessage<T>, new()
    {
        using var late = Login is null ? new CancellationTokenSource(Limits.HandshakeTimeoutMs) : null;
        return await ReadAsync<T>(late?.Token ?? default) ?? new T();
    }

    /// <summary>Queues a message of the response. It leaves with <see cref="FlushAsync"/>, or at the end of the call.</summary>
    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public abstract ValueTask WriteAsync(IMessage message);

    /// <inheritdoc cref="WriteAsync(IMessage)"/>
    public abstract ValueTask WriteAsync(ReadOnlyMemory<byte> encoded, MessageParser parser);

    /// <summary>Queues a part of a RangeResponse. The first has all its fields, and the later ones have only records.</summary>
    /// <param name="laterBytes">The size of the later parts together.</param>
    public abstract ValueTask WritePartAsync(ReadOnlyMemory<byte> encoded, long laterBytes);

    /// <summary>Sets the status of the call.</summary>
    /// <param name="failure">Null for success.</param>
    public abstract ValueTask EndAsync(EtcdException? failure);

    /// <exception cref="OperationCanceledException">The client has left.</exception>
    public async ValueTask FlushAsync()
    {
        if (_unflushed == 0) return;
        _unflushed = 0;
        var flush = Output.FlushAsync();

        // A watch may stay unread, as in etcd. A single response is reset, which frees its memory.
        using var stall =
            flush.IsCompleted || IsStream ? null : new CancellationTokenSource(Limits.StalledConnectionMs);
        using var reset = stall?.Token.Register(http.Feature<IHttpRequestLifetimeFeature>().Abort);
        if ((await flush).IsCompleted) throw new OperationCanceledException();
    }

    public void Dispose() => Reservation.ReleaseAll();

    protected async ValueTask SendAsync(ReadOnlyMemory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            // Without a size, Kestrel may return an empty span.
            var room = Output.GetSpan(1);
            var length = Math.Min(bytes.Length, room.Length);
            bytes.Span[..length].CopyTo(room);
            Output.Advance(length);
            bytes = bytes[length..];
            if ((_unflushed += length) >= PartBytes) await FlushAsync();
        }
    }

    /// <summary>A small request fits into the memory that each call has. So a stream without memory can still cancel a watch.</summary>
    private static int ReservationFor(int messageBytes) => Math.Max(0, messageBytes - (EtcdConnection.StreamBytes / 2));

    /// <summary>Copies what belongs to the current message, and returns whether that is complete.</summary>
    /// <remarks>It reserves all of a message at once. Otherwise a burst would fill the memory with halves.</remarks>
    private bool Take(ReadOnlySequence<byte> received, FrameBuffer message, ref int reserved)
    {
        var before = message.Length;
        try
        {
            foreach (var segment in received)
            {
                var length = framing.Take(segment.Span, out var isComplete);
                var rest = length + framing.MissingBytes;
                var more = ReservationFor(message.Length + rest) - reserved;
                if (more > 0 && !(MayTakeMemory && Reservation.TryAdd(more))) throw EtcdException.TooManyRequests;
                reserved += more;
                segment.Span[..length].CopyTo(message.GetSpan(rest));
                message.Advance(length);
                if (isComplete) return true;
            }

            return false;
        }
        finally
        {
            http.Body.AdvanceTo(received.GetPosition(message.Length - before));
        }
    }
}
