using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Reporting;

/// <summary>Describes tokens in errors and in the log.</summary>
internal static class TokenText
{
    public static string WordOf(AccessRole role) => role.ToString().ToLowerInvariant();

    /// <summary>What a token allows, as a clause that follows "to" or "may".</summary>
    public static string Rights(AccessToken token)
    {
        var what = token.Role switch
        {
            AccessRole.Monitor => "see the cluster status",
            AccessRole.Read => "read",
            AccessRole.Backup => "read and save snapshots",
            _ => "read and write",
        };
        if (token.Role == AccessRole.Monitor || token.Prefixes.Count == 0) return what;
        return token is { Role: AccessRole.Write, ReadPrefixes.Count: > 0 }
            ? $"{what} {KeysOf(token.Prefixes)}, and read {KeysOf(token.ReadPrefixes)}"
            : $"{what} {KeysOf(token.PrefixesFor(writes: false))}";
    }

    /// <summary>As <see cref="Rights"/>, but it also says that a token without prefixes allows all keys.</summary>
    public static string Scope(AccessToken token) => Rights(token)
        + (token is { Role: AccessRole.Read or AccessRole.Write, Prefixes.Count: 0 } ? " all keys" : "");

    private static string KeysOf(IEnumerable<ReadOnlyMemory<byte>> prefixes) => "keys that begin with "
        + string.Join(" or ", prefixes.Select(prefix => KeyText.Display(prefix.Span)));
}
