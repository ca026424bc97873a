using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Protocol.Client;

/// <summary>
/// Holds a client's credentials. A process that may open a node's local socket has full access to all nodes, so that node
/// supplies the credentials for the others, and new ones after a key rotation.
/// </summary>
internal sealed class Pass(KvClientOptions options)
{
    private volatile Credentials? _credentials = options.Credentials;

    /// <summary>The local socket that supplies the credentials. Null if they are given, or none has answered.</summary>
    private volatile string? _socket = options.CredentialsSocket;

    private volatile bool _wasAccepted;

    public Credentials? Credentials => _credentials;

    /// <summary>The node whose local socket is among the endpoints, or 0.</summary>
    public ushort SocketNode { get; private set; }

    /// <summary>Learns from a handshake that has succeeded.</summary>
    public void Observe(string address, HelloAck handshake)
    {
        _wasAccepted = true;
        if (NodeAddress.IsPath(address) && options.Endpoints.Contains(address)) SocketNode = handshake.Node;
        if (_credentials is null && NodeAddress.IsPath(address)) _socket = address;
        if (address == _socket && KeyPin.TryRead(handshake.AuthNonce.Span, out var key) && key != _credentials?.Cluster)
            _credentials = new Credentials(key, handshake.AuthProof);
    }

    /// <summary>Asks the local socket again, if it supplies the credentials. Only a handshake tells them.</summary>
    public async Task RenewAsync(CancellationToken cancellation)
    {
        if (_socket is { } socket && await HandshakeAsync(socket, incarnation: 0, cancellation).ConfigureAwait(false) is { } handshake)
            Observe(socket, handshake);
    }

    /// <summary>
    /// Whether a node with another key has retired that of these credentials. A node without its data has another key, too,
    /// but no cluster. The probe that tells them apart has no secret, and is not encrypted.
    /// </summary>
    public async Task<bool> IsRetiredAtAsync(string address, CancellationToken cancellation) =>
        _wasAccepted && _socket is null
        && await HandshakeAsync(address, RandomId.Next(), cancellation).ConfigureAwait(false) is { } node && node.ClusterId != 0;

    private async Task<HelloAck?> HandshakeAsync(string address, ulong incarnation, CancellationToken cancellation)
    {
        try
        {
            var hello = new Hello { Name = options.Name, Incarnation = incarnation };
            var (connection, handshake) = await Dialler.DialAsync(address, hello, options.ConnectTimeout, cancellation).ConfigureAwait(false);
            connection.Dispose();
            return handshake;
        }
        catch (KvException)
        {
            return null;
        }
    }
}
