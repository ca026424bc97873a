using System.Buffers.Binary;
using System.Security.Cryptography;
using KvStore.Core.Primitives;
using KvStore.Core.Ring;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Peers;

/// <summary>
/// The join token of a new node: the address of a node that admits it, and a proof that an operator allowed the join. The cluster's secret signs the proof, so
/// every member can make and verify one, and none is stored.
/// </summary>
/// <remarks>
/// The text is <c>kvd-join:HOST:PORT/KEY/PROOF</c>, without the key if the cluster is open. The proof is hexadecimal: u32 expiry in minutes since 1970, u16
/// member to replace (0 = none), and 16 bytes of an HMAC-SHA256 of both. A proof for one node has a u32 serial
/// number and 12 bytes of an HMAC of all three instead. From <see cref="FeatureLevel.SpentCredentials"/> on, a running
/// cluster admits a new node only with that, or with the permanent proof.
/// </remarks>
/// <param name="Host">The node that the new node contacts.</param>
/// <param name="Key">The cluster's key. Null if the cluster is open.</param>
/// <param name="Proof">The proof that an operator allowed it.</param>
internal sealed record Invitation(HostPort Host, KeyPin? Key, ReadOnlyMemory<byte> Proof)
{
    private const string Scheme = JoinRequest.InvitationScheme;
    private const int TermsBytes = 6;
    private const int ProofBytes = TermsBytes + 16;
    private const int SingleTermsBytes = TermsBytes + sizeof(uint);
    private const uint NoEnd = int.MaxValue;

    public static readonly TimeSpan Lifetime = TimeSpan.FromHours(24);

    /// <param name="clusterSecret">The secret of the cluster that the node joins.</param>
    /// <param name="now">The time on the inviting node.</param>
    /// <param name="replaced">The member that the new node replaces.</param>
    public static byte[] ProofOf(ReadOnlySpan<byte> clusterSecret, DateTimeOffset now, NodeId replaced = default) =>
        ProofOf(clusterSecret, (uint)((now + Lifetime).ToUnixTimeSeconds() / 60), replaced);

    /// <summary>The proof of a node that has the secret itself. It is neither shown nor stored, so it need not depend on that node's clock.</summary>
    public static byte[] PermanentProofOf(ReadOnlySpan<byte> clusterSecret) => ProofOf(clusterSecret, NoEnd, replaced: default);

    /// <summary>The proof that admits one node to a running cluster.</summary>
    /// <param name="serial">Tells apart the invitations of one minute. It need not be secret.</param>
    public static byte[] SingleProofOf(
        ReadOnlySpan<byte> clusterSecret, DateTimeOffset now, NodeId replaced, uint serial)
    {
        var proof = ProofOf(clusterSecret, now, replaced);
        BinaryPrimitives.WriteUInt32BigEndian(proof.AsSpan(TermsBytes), serial);
        Sign(proof.AsSpan(0, SingleTermsBytes), clusterSecret).CopyTo(proof.AsSpan(SingleTermsBytes));
        return proof;
    }

    /// <summary>Whether a genuine proof was made by a node that has the secret itself.</summary>
    public static bool IsPermanent(ReadOnlySpan<byte> proof) => BinaryPrimitives.ReadUInt32BigEndian(proof) == NoEnd;

    /// <summary>Returns the fingerprint of a genuine proof for one node. Null for any other genuine proof.</summary>
    public static ulong? FingerprintOf(ReadOnlySpan<byte> proof, ReadOnlySpan<byte> clusterSecret) =>
        IsSigned(proof, SingleTermsBytes, clusterSecret)
            ? Fingerprints.Of(proof[SingleTermsBytes..])
            : null;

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
        IsSigned(proof, TermsBytes, clusterSecret) || IsSigned(proof, SingleTermsBytes, clusterSecret);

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

    private static bool IsSigned(ReadOnlySpan<byte> proof, int termsBytes, ReadOnlySpan<byte> clusterSecret) =>
        proof.Length == ProofBytes
        && CryptographicOperations.FixedTimeEquals(proof[termsBytes..], Sign(proof[..termsBytes], clusterSecret));

    private static ReadOnlySpan<byte> Sign(ReadOnlySpan<byte> terms, ReadOnlySpan<byte> clusterSecret) =>
        HMACSHA256.HashData(clusterSecret, [.. "kvd invitation"u8, .. terms]).AsSpan(0, ProofBytes - terms.Length);
}
