using System.Buffers.Binary;
using System.Collections.Immutable;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>
/// The secrets of tokens that have become invalid, and the invitations that have admitted their node. The cluster
/// accepts none of them again (docs/decisions/063-spent-credentials.md).
/// </summary>
/// <param name="Fingerprints">The oldest first.</param>
internal sealed record SpentCredentials(ImmutableArray<ulong> Fingerprints)
{
    public const int MaxCount = Protocol.Messages.Fingerprints.MaxCount;

    public static SpentCredentials None { get; } = new([]);

    /// <param name="hash">The hash of a secret, or the signature of an invitation.</param>
    public static ulong FingerprintOf(ReadOnlySpan<byte> hash) => BinaryPrimitives.ReadUInt64LittleEndian(hash);

    /// <summary>Returns the fingerprints of the secrets that a token admits.</summary>
    public static IEnumerable<ulong> FingerprintsOf(AccessToken token) =>
        new[] { token.Hash, token.NextHash }
            .Where(hash => !hash.IsEmpty && !hash.Span.SequenceEqual(AccessToken.NoHash.Span))
            .Select(hash => FingerprintOf(hash.Span));

    /// <summary>Whether the token for callers without a secret has been revoked. It may be created again.</summary>
    public bool HasAnybody => Has(FingerprintOf(AccessToken.HashOf([])));

    public bool Has(ulong fingerprint) => Fingerprints.Contains(fingerprint);

    public SpentCredentials With(IEnumerable<ulong> spent) => new([.. Fingerprints.Union(spent).TakeLast(MaxCount)]);

    /// <summary>Adds the secrets that a change of the tokens ends, whether by a revocation or by a rotation.</summary>
    public SpentCredentials After(IEnumerable<AccessToken> before, IEnumerable<AccessToken> after) =>
        With(before.SelectMany(FingerprintsOf).Except(after.SelectMany(FingerprintsOf)));
}
