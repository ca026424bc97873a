using System.Security.Cryptography;
using KvStore.Core.Node.Transport;

namespace KvStore.Daemon.Peers;

/// <summary>The proofs that two nodes know the cluster's secret: HMAC-SHA256 over both nonces. A label for the direction prevents reflection attacks.</summary>
internal static class PeerProof
{
    public const int NonceBytes = 16;

    public static byte[] NewNonce() => RandomNumberGenerator.GetBytes(NonceBytes);

    public static byte[] OfAcceptor(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> dialerNonce, ReadOnlySpan<byte> acceptorNonce) =>
        Compute(secret, "kvd acceptor"u8, dialerNonce, acceptorNonce);

    public static byte[] OfDialer(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> dialerNonce, ReadOnlySpan<byte> acceptorNonce) =>
        Compute(secret, "kvd dialer"u8, dialerNonce, acceptorNonce);

    /// <summary>The signature of a message that a member sends on a client connection.</summary>
    public static byte[] OfMember(ReadOnlySpan<byte> secret, PeerFrame type, ReadOnlySpan<byte> payload) =>
        Compute(secret, "kvd member"u8, [(byte)type], payload);

    public static bool Matches(ReadOnlySpan<byte> expected, ReadOnlySpan<byte> given) => CryptographicOperations.FixedTimeEquals(expected, given);

    /// <summary>Does not copy the input, because an unauthenticated client can send a message as large as a frame.</summary>
    private static byte[] Compute(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> label, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        using var hash = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, secret);
        hash.AppendData(label);
        hash.AppendData(first);
        hash.AppendData(second);
        return hash.GetHashAndReset();
    }
}
