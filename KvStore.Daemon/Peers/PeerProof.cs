using System.Security.Cryptography;
using KvStore.Core.Node.Transport;

namespace KvStore.Daemon.Peers;

/// <summary>
/// How two nodes prove to each other that they know the cluster's secret: HMAC-SHA256 over both nonces, with a label for the direction,
/// so that neither answer can be played back at the other side.
/// </summary>
internal static class PeerProof
{
    public const int NonceBytes = 16;

    public static byte[] NewNonce() => RandomNumberGenerator.GetBytes(NonceBytes);

    public static byte[] OfAcceptor(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> dialerNonce, ReadOnlySpan<byte> acceptorNonce) =>
        Compute(secret, "kvd acceptor"u8, dialerNonce, acceptorNonce);

    public static byte[] OfDialer(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> dialerNonce, ReadOnlySpan<byte> acceptorNonce) =>
        Compute(secret, "kvd dialer"u8, dialerNonce, acceptorNonce);

    /// <summary>Of a message that a member sends on a client connection.</summary>
    public static byte[] OfMember(ReadOnlySpan<byte> secret, PeerFrame type, ReadOnlySpan<byte> payload) =>
        Compute(secret, "kvd member"u8, [(byte)type], payload);

    public static bool Matches(ReadOnlySpan<byte> expected, ReadOnlySpan<byte> given) => CryptographicOperations.FixedTimeEquals(expected, given);

    /// <summary>Copies nothing: anybody can send a message as large as a frame, and say that a member has signed it.</summary>
    private static byte[] Compute(ReadOnlySpan<byte> secret, ReadOnlySpan<byte> label, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        using var hash = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, secret);
        hash.AppendData(label);
        hash.AppendData(first);
        hash.AppendData(second);
        return hash.GetHashAndReset();
    }
}
