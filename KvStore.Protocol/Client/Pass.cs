using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// By what a client gets into the nodes. Whoever may open the local socket of one may do everything on all. So that node tells what the others ask for.
/// </summary>
internal sealed class Pass(Credentials? given)
{
    private Credentials? _credentials = given;

    public Credentials? Credentials => Volatile.Read(ref _credentials);

    public void Observe(HelloAck handshake)
    {
        if (Credentials is null && KeyPin.TryRead(handshake.AuthNonce.Span, out var key)) Volatile.Write(ref _credentials, new Credentials(key, handshake.AuthProof));
    }
}
