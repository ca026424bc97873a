using System.Buffers;
using KvStore.Core.Node.Runtime;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Core.Node.Requests;

/// <summary>What comes with every request, whatever it asks: who asks, until when, and where the answer goes.</summary>
internal readonly struct RequestContext
{
    public required IReplySink Sink { get; init; }

    /// <summary>The sink's own number for the request.</summary>
    public required ulong Id { get; init; }

    /// <summary>Nanoseconds since boot.</summary>
    public required long DeadlineNs { get; init; }

    /// <summary>Whether its connection is overloaded, and it has waited too long behind the others.</summary>
    internal bool IsExcess { get; init; }

    /// <summary>Whether it comes from a restore, which alone may use the data until it has finished.</summary>
    internal bool IsRestore { get; init; }

    /// <summary>The caller. The host authorizes each client request by it before the coordinator sees the request, and refuses one that has none.</summary>
    public Principal? Principal { get; init; }

    public Identity By => Principal?.Identity ?? Identity.Anonymous;

    /// <summary>The author of the request. Another node passes it on only where the request needs it.</summary>
    internal Author? Author { get => field ?? Principal?.Author; init; }

    /// <summary>The client that waits for the answer, also if another node passes its request on.</summary>
    public ClientAddress Client { get; init; }

    /// <summary>The trace of the client. It is not sent to other nodes.</summary>
    public TraceContext Trace { get; init; }

    public void Reply(FrameType type, ReadOnlySpan<byte> body) => Sink.Reply(Id, new Answer(type, body));

    public void Reply(FrameType type, Action<IBufferWriter<byte>> encode)
    {
        using var rental = SpareBuffers.Rent(out var body);
        encode(body);
        Reply(type, body.Written);
    }

    public void Reply(ErrorReply error) => Sink.Reply(Id, error);
}
