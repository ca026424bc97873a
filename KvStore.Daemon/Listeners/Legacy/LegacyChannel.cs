using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners.Native;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Legacy;

/// <summary>
/// The channel of a client of commit f1293fbd. That protocol has today's frames with another checksum, and other layouts for writes and replies. The channel
/// only translates, so the session, its limits and the authorization are those of every other client.
/// </summary>
internal sealed class LegacyChannel : FrameChannel
{
    private readonly IClock _clock;

    public LegacyChannel(FrameConnection connection, IClock clock)
        : base(connection)
    {
        _clock = clock;
        connection.Checksum = FrameChecksum.Xxh3;
    }

    public override string MessageFor(LoginFailure failure) =>
        "this cluster is secured, and this client is too old for TLS and tokens: upgrade it, and use the connection string from 'sudo kvctl token create NAME'";

    public override Hello HelloOf(ReadOnlySpan<byte> body) => LegacyRequests.DecodeHello(body);

    public override void Submit(IListenerHost host, in RequestFrame request)
    {
        using var buffer = new FrameBuffer();
        ReadOnlySpan<byte> body;
        try
        {
            body = LegacyRequests.Decode(request.Type, request.Body, buffer);
        }
        catch (WireException malformed)
        {
            request.Context.Reply(ErrorReply.Refusal(KvError.InvalidRequest, malformed.Message, request.Type.HasEffect()));
            return;
        }

        host.Handle(request with { Body = body });
    }

    public override bool TrySend(FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default)
    {
        // The client knows neither of these frames. It fetches the topology again when a request fails, or when an unexpected node serves it.
        if (type == FrameType.TopologyChanged) return true;
        if (type == FrameType.Goodbye)
        {
            SendError(0, KvError.ShuttingDown, "the node closes this connection");
            return true;
        }

        using var buffer = new FrameBuffer();
        try
        {
            // The hint epoch must rise whenever a primary changes. The clock does that without state.
            return Connection.TrySend(type, requestId, LegacyReplies.Encode(type, body, buffer, hintEpoch: (ulong)_clock.BootTimeNs), options);
        }
        catch (WireException)
        {
            // The reply may be a peer's, which the coordinator passes on unread.
            buffer.Clear();
            var outcome = type is FrameType.WriteReply or FrameType.Error ? Outcome.Unknown : Outcome.None;
            new ErrorReply { Code = KvError.Internal, Message = "the reply of another node cannot be read", Outcome = outcome }.Encode(buffer);
            return TrySend(FrameType.Error, requestId, buffer.Written);
        }
    }
}
