using KvStore.Protocol.Wire;

namespace KvStore.Protocol.Messages;

/// <summary>The rules for the rights of a token: its role, its prefixes and its read prefixes.</summary>
internal static class TokenRights
{
    /// <summary>Returns the prefixes that count for a write, or for a read. Empty = all keys.</summary>
    public static IReadOnlyList<ReadOnlyMemory<byte>> PrefixesFor(this AccessToken token, bool writes) =>
        writes || token.ReadPrefixes.Count == 0 ? token.Prefixes : [.. token.Prefixes, .. token.ReadPrefixes];

    /// <summary>Whether the prefixes allow a key, and so all that begin with it. It ignores the role.</summary>
    public static bool Covers(this AccessToken token, ReadOnlySpan<byte> key, bool writes) =>
        token.Prefixes.Count == 0 || AnyHas(token.Prefixes, key) || (!writes && AnyHas(token.ReadPrefixes, key));

    /// <summary>Whether one prefix allows the whole range. It ignores the role.</summary>
    public static bool Covers(this AccessToken token, KeyRange keys, bool writes) =>
        token.Prefixes.Count == 0 || AnyHas(token.Prefixes, keys) || (!writes && AnyHas(token.ReadPrefixes, keys));

    /// <summary>Whether the token may see all past values of a range. That needs the right to write it.</summary>
    public static bool MaySeePast(this AccessToken token, KeyRange keys) =>
        token.Allows(AccessRole.Write) && token.Covers(keys, writes: true);

    /// <summary>Whether the token allows everything that the other one allows.</summary>
    public static bool Includes(this AccessToken token, AccessToken other)
    {
        if (other.Role == AccessRole.Monitor) return true;
        return token.Allows(other.Role)
            && other.Prefixes.DefaultIfEmpty().All(prefix => token.Covers(prefix.Span, other.Role == AccessRole.Write))
            && other.ReadPrefixes.All(prefix => token.Covers(prefix.Span, writes: false));
    }

    /// <summary>Whether both have the same role and the same prefixes, in any order.</summary>
    public static bool HasRightsOf(this AccessToken token, AccessToken other) =>
        token.Role == other.Role
        && token.Prefixes.ToHashSet(KeyComparer.Instance).SetEquals(other.Prefixes)
        && token.ReadPrefixes.ToHashSet(KeyComparer.Instance).SetEquals(other.ReadPrefixes);

    public static AccessToken WithRightsOf(this AccessToken token, AccessToken other) =>
        token with { Role = other.Role, Prefixes = other.Prefixes, ReadPrefixes = other.ReadPrefixes };

    /// <summary>Returns why no token can have these prefixes, or null.</summary>
    public static string? FaultOfPrefixes(this AccessToken token)
    {
        var all = token.PrefixesFor(writes: false);
        if (all.Any(prefix => prefix.Length is 0 or > Limits.KeyBytes))
            return $"a prefix has 1 to {Limits.KeyBytes} bytes: without one, a token allows all keys";
        if (all.Count > AccessToken.MostPrefixes)
            return $"a token has at most {AccessToken.MostPrefixes} prefixes: replace several by a shorter one";
        if (token is { ReadPrefixes.Count: > 0, Prefixes.Count: 0 })
        {
            return "--read-prefix needs --prefix, because a token without one allows all keys. "
                + "For a token that only reads, use --role read --prefix PREFIX";
        }

        return token.Role == AccessRole.Write && token.ReadPrefixes.Any(prefix => AnyHas(token.Prefixes, prefix.Span))
            ? "a --read-prefix lies within a --prefix, so the token could still write there: "
                + "give a narrower --prefix, or drop the read prefixes ('token update --no-read-prefix')"
            : null;
    }

    private static bool AnyHas(IReadOnlyList<ReadOnlyMemory<byte>> prefixes, ReadOnlySpan<byte> key)
    {
        // A foreach over the interface would allocate an enumerator for each key.
        for (var i = 0; i < prefixes.Count; i++)
            if (key.StartsWith(prefixes[i].Span)) return true;
        return false;
    }

    private static bool AnyHas(IReadOnlyList<ReadOnlyMemory<byte>> prefixes, KeyRange keys)
    {
        for (var i = 0; i < prefixes.Count; i++)
            if (keys.HasPrefix(prefixes[i].Span)) return true;
        return false;
    }
}
