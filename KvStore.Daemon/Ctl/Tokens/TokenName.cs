using System.Text.RegularExpressions;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>Keeps a secret that stands in place of a token's name from being sent, and so from being stored.</summary>
internal static partial class TokenName
{
    /// <param name="code">The error that a node has for a wrong name in this command.</param>
    /// <exception cref="KvException">The name is a connection string, or has the secret of a token.</exception>
    public static void RefuseSecret(string name, TokensReply known, KvError code)
    {
        if (known.Tokens.Any(token => token.Name == name)) return;
        var hashes = Secret().Matches(name).Select(found => AccessToken.HashOf(Convert.FromHexString(found.Value)));
        var owner = hashes.SelectMany(hash => known.Tokens.Where(token => token.Has(hash))).FirstOrDefault();
        if (owner is null && (AccessToken.FaultOfName(name) is null || !SecretMask.HasSecret(name))) return;
        throw new KvException(code, "expected the name of a token, but got a secret", Outcome.NotApplied)
        {
            Advice = owner is null
                ? "'sudo kvctl token list' lists the names"
                : $"it belongs to the token {owner.Name}, which is unchanged. Repeat the command with a name",
        };
    }

    [GeneratedRegex(@"\b[0-9a-fA-F]{32}\b")]
    private static partial Regex Secret();
}
