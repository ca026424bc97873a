using KvStore.Core.Node.DataDirectory;
using KvStore.Core.Node.Transport;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>What one member says to another on a client connection begins with a signature, which takes the cluster's secret.</summary>
internal static class MemberSignature
{
    private const int Bytes = 32;

    public static byte[] Put(ClusterFile cluster, PeerFrame type, ReadOnlySpan<byte> payload) => [.. PeerProof.OfMember(cluster.Secret.Span, type, payload), .. payload];

    /// <summary>The payload, if a member of this cluster has signed it.</summary>
    /// <param name="cluster">Null if this node is in none.</param>
    /// <exception cref="KvException">Nobody has, or this node cannot tell.</exception>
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

    /// <summary>Whether whoever has signed it knows the newest secret.</summary>
    /// <param name="body">Of which <see cref="PayloadOf"/> has returned the payload.</param>
    public static bool IsNewest(ClusterFile cluster, PeerFrame type, ReadOnlySpan<byte> body) => PeerProof.Matches(PeerProof.OfMember(cluster.Secret.Span, type, body[Bytes..]), body[..Bytes]);
}
