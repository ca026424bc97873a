using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Core.Primitives;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The join token of a new node: the address of a node that admits it, and a proof that an operator allowed the join. The cluster's secret signs the proof, so
/// every member can make and verify one, and none is stored.
/// </summary>
/// <remarks>
/// The text is <c>kvd-join:HOST:PORT/KEY/PROOF</c>, without the key if the cluster is open. The proof is hexadecimal: u32 expiry in minutes since 1970, u16
/// member to replace (0 = none), and 16 bytes of an HMAC-SHA256 of both.
/// </remarks>
/// <param name="Host">The node that the new node contacts.</param>
/// <param name="Key">The cluster's key. Null if the cluster is open.</param>
/// <param name="Proof">The proof that an operator allowed it.</param>
internal sealed record Invitation(HostPort Host, KeyPin? Key, ReadOnlyMemory<byte> Proof)
{
    private const string Scheme = JoinRequest.InvitationScheme;
    private const int TermsBytes = 6;
    private const int ProofBytes = TermsBytes + 16;

    public static readonly TimeSpan Lifetime = TimeSpan.FromHours(24);

    /// <param name="clusterSecret">The secret of the cluster that the node joins.</param>
    /// <param name="now">The time on the inviting node.</param>
    /// <param name="replaced">The member that the new node replaces.</param>
    public static byte[] ProofOf(ReadOnlySpan<byte> clusterSecret, DateTimeOffset now, NodeId replaced = default) =>
        ProofOf(clusterSecret, (uint)((now + Lifetime).ToUnixTimeSeconds() / 60), replaced);

    /// <summary>The proof of a node that has the secret itself. It is neither shown nor stored, so it need not depend on that node's clock.</summary>
    public static byte[] PermanentProofOf(ReadOnlySpan<byte> clusterSecret) => ProofOf(clusterSecret, endMinutes: int.MaxValue, replaced: default);

    public static bool TryParse(string text, out Invitation invitation)
    {
        invitation = null!;
        text = text.Trim();
        var slash = text.LastIndexOf('/');
        if (!text.StartsWith(Scheme, StringComparison.Ordinal) || slash < 0 || text.Length - slash - 1 != 2 * ProofBytes) return false;
        var (before, pin) = (text[Scheme.Length..slash], default(KeyPin?));
        if (before.IndexOf('/', StringComparison.Ordinal) is >= 0 and var second)
        {
            if (!KeyPin.TryParse(before[(second + 1)..], out var key)) return false;
            (before, pin) = (before[..second], key);
        }

        if (!HostPort.TryParse(before, out var host)) return false;
        var proof = new byte[ProofBytes];
        if (Convert.FromHexString(text.AsSpan(slash + 1), proof, out _, out _) != System.Buffers.OperationStatus.Done) return false;
        invitation = new Invitation(host, pin, proof);
        return true;
    }

    /// <summary>Whether a proof was signed with this secret. Expiry is not checked.</summary>
    public static bool IsGenuine(ReadOnlySpan<byte> proof, ReadOnlySpan<byte> clusterSecret) =>
        proof.Length == ProofBytes && CryptographicOperations.FixedTimeEquals(proof[TermsBytes..], Sign(proof[..TermsBytes], clusterSecret));

    /// <summary>Whether a proof was signed with any of the secrets that are valid during a key rotation.</summary>
    public static bool IsGenuine(ReadOnlyMemory<byte> proof, IEnumerable<ReadOnlyMemory<byte>> clusterSecrets) =>
        clusterSecrets.Any(secret => IsGenuine(proof.Span, secret.Span));

    /// <summary>When a verified proof expires.</summary>
    public static DateTimeOffset EndOf(ReadOnlySpan<byte> proof) => DateTimeOffset.FromUnixTimeSeconds(BinaryPrimitives.ReadUInt32BigEndian(proof) * 60L);

    /// <summary>Returns the member that a genuine proof allows to replace.</summary>
    public static NodeId ReplacedIn(ReadOnlySpan<byte> proof) => new(BinaryPrimitives.ReadUInt16BigEndian(proof[4..]));

    public override string ToString() => $"{Scheme}{Host}/{(Key is { } key ? $"{key}/" : "")}{Convert.ToHexStringLower(Proof.Span)}";

    private static byte[] ProofOf(ReadOnlySpan<byte> clusterSecret, uint endMinutes, NodeId replaced)
    {
        var proof = new byte[ProofBytes];
        BinaryPrimitives.WriteUInt32BigEndian(proof, endMinutes);
        BinaryPrimitives.WriteUInt16BigEndian(proof.AsSpan(4), replaced.Value);
        Sign(proof.AsSpan(0, TermsBytes), clusterSecret).CopyTo(proof.AsSpan(TermsBytes));
        return proof;
    }

    private static ReadOnlySpan<byte> Sign(ReadOnlySpan<byte> terms, ReadOnlySpan<byte> clusterSecret) =>
        HMACSHA256.HashData(clusterSecret, [.. "kvd invitation"u8, .. terms]).AsSpan(0, ProofBytes - TermsBytes);
}
