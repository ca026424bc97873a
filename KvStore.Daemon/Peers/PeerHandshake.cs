using System.Net;
using KvStore.Core.Io;
using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Daemon.Framing;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Logging;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The handshake between two members. Each side states its identity, and proves that it knows the cluster's secret. <see cref="StartCheck"/> then decides
/// whether this start of the peer is accepted.
/// </summary>
/// <param name="self">This node.</param>
/// <param name="identity">The identity of this node's data directory.</param>
/// <param name="recovered">The last record that this start found in its log.</param>
/// <param name="loops">The event loops that serve outgoing connections.</param>
/// <param name="log">Receives refusals.</param>
internal sealed class PeerHandshake(NodeId self, NodeIdentity identity, Lsn recovered, EventLoops loops, PeerTimeouts timeouts, ILogger log)
{
    /// <summary>The accepting half. Returns null after sending the reason if the Hello is not from another member of the cluster.</summary>
    public PendingPeer? Accept(FrameConnection connection, Hello hello, ClusterFile cluster)
    {
        var member = cluster.Topology.Find(new NodeId(hello.Node));
        var isRemoved = hello.ClusterId == cluster.Topology.ClusterId && member is null && hello.Node < cluster.Topology.NextNodeId.Value;
        if (!cluster.Takes(connection.Key))
        {
            ServerReplies.SendError(connection, 0, KvError.Unauthorized, "members of this cluster must use TLS with its newest key");
            return null;
        }

        var refusal = isRemoved ? $"{cluster.Topology.NameOf(new NodeId(hello.Node))} is not a member any more" : RefusalOf(hello, member, cluster);
        if (refusal is not null)
        {
            log.LogWarning("refused a peer connection from {Remote}: {Reason}", connection.RemoteName, refusal);
            ServerReplies.SendError(connection, 0, isRemoved ? KvError.Removed : KvError.WrongCluster, refusal);
            return null;
        }

        var nonce = PeerProof.NewNonce();
        var secret = cluster.ProofSecret(connection.Key);
        using var body = new FrameBuffer();
        new HelloAck
        {
            Node = self.Value,
            ClusterId = cluster.Topology.ClusterId,
            Incarnation = identity.Incarnation,
            BootId = identity.Boot,
            TopologyVersion = cluster.Topology.Version,
            BuildVersion = BuildInfo.Version,
            AuthNonce = nonce,
            AuthProof = PeerProof.OfAcceptor(secret, hello.AuthNonce.Span, nonce),
            RecoveredLsn = recovered.Value,
        }.Encode(body);
        connection.TrySend(FrameType.HelloAck, 0, body.Written);
        return new PendingPeer((PeerLane)hello.Lane, PeerProof.OfDialer(secret, hello.AuthNonce.Span, nonce),
            new AnnouncedStart(member!, hello.BootId, new Lsn(hello.RecoveredLsn), hello.FeatureLevel, IsAtItsAddress: false));
    }

    /// <summary>The dialling half. The caller owns the connection.</summary>
    /// <param name="lane">Null only checks whether the member would accept this node.</param>
    /// <exception cref="KvPeerException">Another node answers there.</exception>
    public async Task<(FrameConnection Connection, AnnouncedStart Start)> DialAsync(ClusterMember member, PeerLane? lane, ClusterFile cluster,
        CancellationToken ended)
    {
        var nonce = PeerProof.NewNonce();
        var hello = new Hello
        {
            Role = ConnectionRole.Peer,
            Lane = (byte)(lane ?? PeerLane.Control),
            Node = self.Value,
            ClusterId = cluster.Topology.ClusterId,
            Incarnation = identity.Incarnation,
            BootId = identity.Boot,
            Name = BuildInfo.Version,
            AuthNonce = nonce,
            RecoveredLsn = recovered.Value,
            FeatureLevel = FeatureLevel.Newest.Number,
        };
        var (connection, ack) = await DialAsync(member, hello, cluster, ended);
        try
        {
            Check(ack, member, cluster, PeerProof.OfAcceptor(cluster.ProofSecret(connection.Key), nonce, ack.AuthNonce.Span));
        }
        catch
        {
            connection.Dispose();
            throw;
        }

        if (lane is not null)
            connection.TrySend((FrameType)PeerFrame.Proof, 0, PeerProof.OfDialer(cluster.ProofSecret(connection.Key), nonce, ack.AuthNonce.Span));
        return (connection, new AnnouncedStart(member, ack.BootId, new Lsn(ack.RecoveredLsn), ack.FeatureLevel, IsAtItsAddress: true));
    }

    private async Task<(FrameConnection Connection, HelloAck Ack)> DialAsync(ClusterMember member, Hello hello, ClusterFile cluster, CancellationToken ended)
    {
        try
        {
            return await Dialler.DialAsync(member.Address, hello, timeouts.Handshake, ended, ConnectAsync, cluster.Handshake);
        }
        catch (KvException refusal) when (refusal.Code == KvError.Unauthorized && !cluster.Topology.IsSecured)
        {
            // The cluster was secured while this node was away.
            return await Dialler.DialAsync(member.Address, hello, timeouts.Handshake, ended, ConnectAsync, cluster.Introduction);
        }
    }

    private async Task<(ILink Link, IPEndPoint Remote)> ConnectAsync(EndPoint to, CancellationToken cancellation) => await loops.ConnectAsync(to, cancellation);

    private string? RefusalOf(Hello hello, ClusterMember? member, ClusterFile cluster) =>
        hello.ClusterId != cluster.Topology.ClusterId ? $"this node belongs to cluster {cluster.Topology.ClusterId:x32}, not {hello.ClusterId:x32}"
        : member is null || member.Id == self ? $"no other member of this cluster has the number {hello.Node}"
        : member.Incarnation != hello.Incarnation ? $"{member.Name} is known with data directory {member.Incarnation:x16}, this one is {hello.Incarnation:x16}"
        : hello.Lane == 0 || hello.AuthNonce.Length != PeerProof.NonceBytes ? "the Hello is not a valid peer handshake"
        : null;

    private static void Check(HelloAck ack, ClusterMember member, ClusterFile cluster, byte[] proof)
    {
        if (ack.Node != member.Id.Value || ack.ClusterId != cluster.Topology.ClusterId || ack.Incarnation != member.Incarnation)
            throw new KvPeerException(
                $"a node other than {member.Name} answers there: its data directory is {ack.Incarnation:x16} of cluster {ack.ClusterId:x32}, "
                + $"and that of {member.Name} is {member.Incarnation:x16}");
        if (!PeerProof.Matches(proof, ack.AuthProof.Span))
            throw new KvPeerException("peer authentication failed: it does not know the cluster's secret");
    }
}

/// <summary>A peer whose Hello was answered and whose proof is due.</summary>
internal sealed record PendingPeer(PeerLane Lane, byte[] ExpectedProof, AnnouncedStart Start);

/// <summary>A peer refused this node, or is not the expected member.</summary>
internal sealed class KvPeerException(string message) : Exception(message);
