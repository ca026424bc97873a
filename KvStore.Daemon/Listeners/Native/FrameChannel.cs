using KvStore.Core.Node.Requests;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>A connection and the message layouts that its caller uses. The code above it handles only today's layouts.</summary>
internal abstract class FrameChannel(FrameConnection connection)
{
    public FrameConnection Connection { get; } = connection;

    /// <summary>The message for a client that a secured cluster does not admit.</summary>
    public abstract string MessageFor(LoginFailure failure);

    /// <exception cref="WireException">The body is not an acceptable Hello.</exception>
    public abstract Hello HelloOf(ReadOnlySpan<byte> body);

    /// <summary>Passes a request that the client has sent to the host. It gets exactly one reply.</summary>
    public abstract void Submit(IListenerHost host, in RequestFrame request);

    /// <inheritdoc cref="FrameConnection.TrySend"/>
    public abstract bool TrySend(FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default);

    /// <summary>Refuses a request, or with id 0 the connection.</summary>
    public void SendError(ulong requestId, KvError code, string message, bool hasEffect = false) =>
        SendError(requestId, ErrorReply.Refusal(code, message, hasEffect));

    public void SendError(ulong requestId, ErrorReply error)
    {
        using var body = new FrameBuffer();
        error.Encode(body);
        TrySend(FrameType.Error, requestId, body.Written);
    }
}

/// <summary>The channel of a caller that speaks today's protocol. It translates nothing.</summary>
internal sealed class NativeChannel(FrameConnection connection) : FrameChannel(connection)
{
    public override string MessageFor(LoginFailure failure) => failure switch
    {
        LoginFailure.NoToken => "this cluster needs a token: use the connection string that 'sudo kvctl token create NAME' prints on the host of a node. "
            + "On that host, 'sudo kvctl' needs no token",
        LoginFailure.InvalidToken => "this token is unknown, revoked or expired",
        LoginFailure.NoTokensYet => Login.NoTokensYet,
        LoginFailure.StaleTokens => Login.StaleTokens,
        _ => "this secret came without encryption, so treat it as leaked. Rotate it, and use the whole kvd:// connection string",
    };

    public override Hello HelloOf(ReadOnlySpan<byte> body) => Hello.Decode(body);

    public override void Submit(IListenerHost host, in RequestFrame request) => host.Handle(request);

    public override bool TrySend(FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default) =>
        Connection.TrySend(type, requestId, body, options);
}
