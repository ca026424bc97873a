using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// Holds a client's credentials. A process that may open a node's local socket has full access to all nodes, so that node supplies the credentials for the
/// others.
/// </summary>
internal sealed class Pass(Credentials? given)
{
    private Credentials? _credentials = given;

    public Credentials? Credentials => Volatile.Read(ref _credentials);

    public void Observe(HelloAck handshake)
    {
        if (Credentials is null && KeyPin.TryRead(handshake.AuthNonce.Span, out var key))
            Volatile.Write(ref _credentials, new Credentials(key, handshake.AuthProof));
    }
}
