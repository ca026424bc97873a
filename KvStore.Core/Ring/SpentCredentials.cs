using System.Collections.Immutable;
using KvStore.Protocol.Messages;

namespace KvStore.Core.Ring;

/// <summary>
/// The secrets of tokens that have become invalid, and the invitations that have admitted their node. The cluster
/// accepts none of them again (docs/decisions/063-spent-credentials.md).
/// </summary>
/// <param name="All">Their fingerprints, the oldest first.</param>
internal sealed record SpentCredentials(ImmutableArray<ulong> All)
{
    public const int MaxCount = Fingerprints.MaxCount;

    public static SpentCredentials None { get; } = new([]);

    /// <summary>Whether the token for callers without a secret has been revoked. It may be created again.</summary>
    public bool HasAnybody => Has(Fingerprints.Of(AccessToken.HashOf([])));

    public bool Has(ulong fingerprint) => All.Contains(fingerprint);

    public SpentCredentials With(IEnumerable<ulong> spent) => new([.. All.Union(spent).TakeLast(MaxCount)]);

    /// <summary>Adds the secrets that a change of the tokens ends, whether by a revocation or by a rotation.</summary>
    public SpentCredentials After(IEnumerable<AccessToken> before, IEnumerable<AccessToken> after) =>
        With(before.SelectMany(Fingerprints.Of).Except(after.SelectMany(Fingerprints.Of)));
}
