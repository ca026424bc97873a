using KvStore.Core.Node.Requests;
using KvStore.Daemon.Listeners.Native;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Listeners;

/// <summary>Admits only clients. Nodes use the same port, and only the Hello tells them apart.</summary>
internal sealed class Tls12Channel(FrameChannel inner, IListenerHost node) : FrameChannel(inner.Connection)
{
    private const string Refusal = "nodes must use TLS 1.3 with each other";

    public override Hello HelloOf(ReadOnlySpan<byte> body)
    {
        var hello = inner.HelloOf(body);
        if (TlsPolicy.AllowsTls12(hello)) return hello;
        node.NoteRefusal(Connection.RemoteName, Refusal);
        throw new WireException(WireError.Malformed, Refusal);
    }

    public override string MessageFor(LoginFailure failure) => inner.MessageFor(failure);

    public override void Submit(IListenerHost host, in RequestFrame request) => inner.Submit(host, request);

    public override bool TrySend(
        FrameType type, ulong requestId, ReadOnlySpan<byte> body, in FrameOptions options = default) =>
        inner.TrySend(type, requestId, body, options);
}
