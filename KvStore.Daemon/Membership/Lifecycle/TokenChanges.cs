using KvStore.Daemon.Reporting;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Membership.Lifecycle;

/// <summary>Describes how the tokens differ between two versions of the topology, for the log of each node.</summary>
internal static class TokenChanges
{
    public static IEnumerable<string> Between(IReadOnlyList<AccessToken> older, IReadOnlyList<AccessToken> newer)
    {
        var before = older.ToDictionary(token => token.Name);
        foreach (var token in newer)
        {
            if (!before.Remove(token.Name, out var old) || !old.Has(token.Hash.Span))
            {
                yield return $"the token {token.Name} was created: it allows to {TokenText.Rights(token)}";
                continue;
            }

            if (!token.HasRightsOf(old))
                yield return $"the token {token.Name} was updated: it allows to {TokenText.Rights(token)}";
            if (token.IsBeingReplaced && !old.Has(token.NextHash.Span)) yield return $"the token {token.Name} has a second connection string";
            else if (old.IsBeingReplaced && !token.Has(old.Hash.Span)) yield return $"the older connection string of the token {token.Name} was revoked";
        }

        foreach (var name in before.Keys) yield return $"the token {name} was revoked";
    }
}
