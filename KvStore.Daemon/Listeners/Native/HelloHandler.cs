using KvStore.Core.Io;
using KvStore.Core.Node.Requests;
using KvStore.Core.Node.Transport;
using KvStore.Daemon.Framing;
using KvStore.Daemon.Peers;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Listeners.Native;

/// <summary>The server's side of the protocol handshake. It authenticates the caller, then runs the connection as a client session or a peer link.</summary>
internal sealed class HelloHandler(IListenerHost host, ConnectionLimits limits, LargeFrames large, IClock clock, ILogger log)
{
    /// <summary>The frame size limit for connections without a client slot: joining nodes, and operators when max_connections is reached.</summary>
    private const int MaxFrameBytesWithoutSlot = 64 << 10;

    /// <summary>Returns when the connection has ended or was refused. The caller closes it.</summary>
    /// <exception cref="WireException">The caller has violated the protocol.</exception>
    /// <param name="local">Null unless the caller is at the local socket.</param>
    public async Task ServeAsync(FrameConnection connection, LocalPeer? local, bool isTls12)
    {
        if (await ReadHelloAsync(connection) is not { } hello)
        {
            if (connection.WantedOtherKey) host.NoteRefusal(connection.RemoteName, "it expects the key of another cluster, or a retired one");
            return;
        }

        // Nodes and clients use the same port, and only the Hello tells them apart.
        if (isTls12 && !TlsPolicy.AllowsTls12(hello))
        {
            const string refusal = "nodes must use TLS 1.3 with each other";
            host.NoteRefusal(connection.RemoteName, refusal);
            throw new WireException(WireError.Malformed, refusal);
        }

        if (hello.Role == ConnectionRole.Client && hello.Incarnation != 0) NoteClone(hello, connection.RemoteName);
        if (ProtocolVersion.Choose(hello.MinVersion, hello.MaxVersion) == 0)
        {
            connection.SendError(
                0, KvError.UnsupportedVersion,
                $"this node speaks protocol versions {ProtocolVersion.Min} to {ProtocolVersion.Max}, the caller {hello.MinVersion} to {hello.MaxVersion}");
        }
        else if (hello.Role == ConnectionRole.Peer) await ServePeerAsync(connection, hello);
        else await ServeClientAsync(connection, hello, local);
    }

    private static async Task<Hello?> ReadHelloAsync(FrameConnection connection)
    {
        Hello? hello = null;
        await FrameReceiver.RunAsync(connection, (in Frame frame) =>
        {
            using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
            if (frame.Type != FrameType.Hello) throw new WireException(WireError.Malformed, "the first frame must be a Hello");
            hello = Hello.Decode(body.Span);
            return false;
        });
        return hello;
    }

    /// <summary>A node that starts on a clone of this node's data directory probes this address with this node's incarnation.</summary>
    private void NoteClone(Hello hello, string remote)
    {
        if (host.Introduce() is var self && hello.Incarnation == self.Incarnation && hello.BootId != self.BootId)
            log.LogWarning("an unauthenticated process at {Remote} claims to be this node: if it runs on a cloned directory, it stops now", remote);
    }

    private async Task ServePeerAsync(FrameConnection connection, Hello hello)
    {
        if (host.Links is not { } links)
        {
            var (code, message) = host.WhyNot;
            connection.SendError(0, code, message);
            return;
        }

        if (links.Accept(connection, hello) is not { } peer) return;
        bool? proven = null;
        await FrameReceiver.RunAsync(connection, (in Frame frame) =>
        {
            using var body = FrameBody.Open(frame, Limits.HandshakeFrameBytes);
            proven = frame.Type == (FrameType)PeerFrame.Proof && PeerProof.Matches(peer.ExpectedProof, body.Span);
            return false;
        });
        if (proven != true)
        {
            var (name, address) = (peer.Start.Member.Name, peer.Start.Member.Address);
            if (proven == false) log.LogWarning("{Remote} says it is {Peer}, and its proof is wrong", connection.RemoteName, name);
            else log.LogWarning("{Peer} called from {Remote}, and left. The cluster knows it at {Address}", name, connection.RemoteName, address);
            return;
        }

        limits.Handshakes.End(connection);
        await links.RunAsync(connection, peer.Lane, peer.Start);
    }

    private async Task ServeClientAsync(FrameConnection connection, Hello hello, LocalPeer? local)
    {
        var self = host.Introduce();
        if (hello.ClusterId != 0 && hello.ClusterId != self.ClusterId)
        {
            connection.SendError(0, KvError.WrongCluster, $"this node belongs to cluster {self.ClusterId:x32}, not {hello.ClusterId:x32}");
            return;
        }

        var identity = FixedIdentityOf(connection, hello);
        if ((identity is { } known ? Login.Fixed(host, known, connection.RemoteName) : Authenticate(connection, hello)) is not { } login) return;
        if (local is not null) login.SetAuthor(local.AuthorOn(host.Name, hello.User));
        else if (login.Principal is { Identity: Identity.Member, Author: { } author })
            login.SetAuthor(OperatorOf(hello, author));

        var ack = AckFor(identity, self);
        var compress = (hello.Features & Features.AcceptsLz4) != 0;
        using var session = new ClientSession(
            connection, host, login, limits.Memory, clock, compress, ack.TopologyVersion)
        {
            WriteOrigin = hello.WriteOrigin,
            IsRestore = RestoreGate.Admits(hello),
        };
        var hasSlot = identity is not (Identity.Joining or Identity.Probe) && limits.TryTakeSlot(session.Host);
        try
        {
            // Nodes and local operators get an answer however many clients there are. Without a slot, they stay under the handshake limits and their timeout.
            if (!hasSlot && hello.Incarnation == 0 && !connection.IsLocal)
            {
                session.RefuseAsOverloaded(0, $"this node has {limits.MaxConnections} clients, its limit (network.max_connections)");
                return;
            }

            using (var body = new FrameBuffer())
            {
                ack.Encode(body);
                connection.TrySend(FrameType.HelloAck, 0, body.Written);
            }

            connection.FrameLimit = hasSlot ? Limits.FrameBytes : MaxFrameBytesWithoutSlot;
            if (hasSlot)
            {
                limits.Add(session);
                limits.Handshakes.Admit(connection);
            }

            await session.RunAsync(large);
        }
        finally
        {
            if (hasSlot) limits.Remove(session);
        }
    }

    /// <summary>The identity of a caller that needs no secret. Null for all others.</summary>
    private Identity? FixedIdentityOf(FrameConnection connection, Hello hello)
    {
        if (connection.IsLocal) return Identity.Operator;
        if (!hello.AuthProof.IsEmpty || hello.Incarnation == 0) return null;

        // A seed node may form its cluster at any moment, and would then refuse an anonymous caller.
        if (!(host.Cluster?.Topology.IsSecured ?? connection.IsEncrypted)) return null;
        return connection.IsEncrypted ? Identity.Joining : Identity.Probe;
    }

    /// <summary>Returns null after it has sent the refusal.</summary>
    private Login? Authenticate(FrameConnection connection, Hello hello)
    {
        var login = Login.Authenticate(host, connection.RemoteName, hello.AuthProof, connection.IsEncrypted ? connection.Key : null, log, out var failure);
        if (login is not null) return login;
        var code = failure == LoginFailure.NoTokensYet ? KvError.Unavailable : KvError.Unauthorized;
        var refusal = ErrorReply.Refusal(code, MessageFor(failure), isWrite: false);

        // After a refused handshake, released clients ask another node only if the code is Unauthorized.
        connection.SendError(0, failure == LoginFailure.StaleTokens ? refusal with { Retryable = true } : refusal);
        return null;
    }

    private static string MessageFor(LoginFailure failure) => failure switch
    {
        LoginFailure.NoToken => "this cluster needs a token: use the connection string that "
            + "'sudo kvctl token create NAME' prints on the host of a node. On that host, 'sudo kvctl' needs no token",
        LoginFailure.InvalidToken => "this token is unknown, revoked or expired",
        LoginFailure.NoTokensYet => Login.NoTokensYet,
        LoginFailure.StaleTokens => Login.StaleTokens,
        _ => "this secret came without encryption, so treat it as leaked. "
            + "Rotate it, and use the whole kvd:// connection string",
    };

    /// <summary>A probe learns only which node this is. A local operator also gets the credentials for the other members.</summary>
    private HelloAck AckFor(Identity? identity, HelloAck self) => identity switch
    {
        Identity.Probe => new HelloAck { Node = self.Node, ClusterId = self.ClusterId, Incarnation = self.Incarnation, BootId = self.BootId },
        Identity.Operator when host.Cluster?.Credentials is { } own => self with { AuthNonce = own.Cluster.ToBytes(), AuthProof = own.Secret },
        _ => self,
    };

    /// <summary>An operator at one node's local socket is the same author on all nodes.</summary>
    private Author OperatorOf(Hello hello, Author remote) =>
        host.Cluster?.Topology.Members.FirstOrDefault(member => member.Id.Value == hello.SocketNode) is { } own
            ? new Author(AuthorKind.LocalOperator, hello.User, own.Name)
            : remote with { Name = hello.User };
}
