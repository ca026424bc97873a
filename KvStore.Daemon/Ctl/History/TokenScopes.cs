using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using KvStore.Protocol.Wire;

namespace KvStore.Daemon.Ctl.History;

/// <summary>Finds where a token may search for commands, if it may not write all keys under a prefix.</summary>
internal static class TokenScopes
{
    /// <summary>Returns the token's prefixes under it that have a history. With none, the prefix stays whole.</summary>
    /// <exception cref="KvException">A request has failed, or none of those prefixes has a history.</exception>
    public static async Task<List<ReadOnlyMemory<byte>>> UnderAsync(byte[] prefix, KvClient client, CtlContext context)
    {
        if (await context.OwnTokenAsync(client) is not { } token || token.Covers(prefix, writes: true)) return [];
        var own = token.Prefixes.Where(one => one.Span.StartsWith(prefix)).Distinct(KeyComparer.Instance).ToList();
        var reader = await client.HistoryReaderAsync(context.Interrupted);
        var scopes = new List<ReadOnlyMemory<byte>>();
        foreach (var scope in own)
        {
            if (own.Exists(other => other.Length < scope.Length && scope.Span.StartsWith(other.Span))) continue;
            if (!(await reader.PoliciesAsync(scope)).Policies.IsEmpty) scopes.Add(scope);
        }

        return scopes.Count > 0 || own.Count == 0 ? scopes : throw KeyHistoryReader.NotEnabled(own[0].Span);
    }
}
