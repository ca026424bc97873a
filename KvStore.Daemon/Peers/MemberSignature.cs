using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>Signs and verifies the requests that one member sends to another on a client connection. The signature needs the cluster's secret.</summary>
internal static class MemberSignature
{
    private const int Bytes = 32;

    public static byte[] Put(ClusterFile cluster, PeerFrame type, ReadOnlySpan<byte> payload) =>
        [.. PeerProof.OfMember(cluster.Secret.Span, type, payload), .. payload];

    /// <summary>Verifies the signature, and returns the payload.</summary>
    /// <param name="cluster">Null if this node is not a member.</param>
    /// <exception cref="KvException">The signature is invalid, or this node is not a member.</exception>
    public static ReadOnlySpan<byte> PayloadOf(ClusterFile? cluster, PeerFrame type, ReadOnlySpan<byte> body)
    {
        if (cluster is null) throw new KvException(KvError.NotInitialized, "this node is not a member of a cluster");
        if (body.Length >= Bytes)
        {
            foreach (var secret in cluster.MemberSecrets)
                if (PeerProof.Matches(PeerProof.OfMember(secret.Span, type, body[Bytes..]), body[..Bytes])) return body[Bytes..];
        }

        throw new KvException(KvError.Unauthorized, "only a member of the cluster may ask that");
    }

    /// <summary>Whether the sender signed with the newest secret.</summary>
    /// <param name="body">A body that <see cref="PayloadOf"/> has accepted.</param>
    public static bool IsNewest(ClusterFile cluster, PeerFrame type, ReadOnlySpan<byte> body) =>
        PeerProof.Matches(PeerProof.OfMember(cluster.Secret.Span, type, body[Bytes..]), body[..Bytes]);
}
