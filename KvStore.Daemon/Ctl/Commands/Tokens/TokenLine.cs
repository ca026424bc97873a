using System.Security.Cryptography;
using KvStore.Daemon.Ctl.Documents;
using KvStore.Daemon.Ctl.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Commands.Tokens;

/// <summary>Issues a connection string. The secret is generated here, and the cluster receives only its hash.</summary>
internal static class TokenLine
{
    /// <param name="tokenWith">Builds the token for a secret with this hash.</param>
    /// <param name="before">See <see cref="ChangeRequest.Admit"/>.</param>
    /// <exception cref="KvException">The cluster refused the token.</exception>
    public static async Task PrintAsync(
        CtlContext context, KvClient client, Func<ReadOnlyMemory<byte>, AccessToken> tokenWith, ReadOnlyMemory<byte> before = default)
    {
        var secret = RandomNumberGenerator.GetBytes(AccessToken.SecretBytes);
        var hash = AccessToken.HashOf(secret);
        var token = tokenWith(hash);

        // The topology is fetched first: once the cluster has the token, nothing may prevent printing, because only this process knows the secret.
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(token, before), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.Tokens.Any(other => other.Has(hash)), context.Interrupted);
        var line = new ConnectionString(
            token.Name, [.. topology.Members.Select(member => member.Address)], new Credentials(client.Credentials!.Cluster, secret)).Reveal();
        if (context.Settings.Json) context.Print(TokenDocument.Json(token, use: null, line));
        else
        {
            context.Print(line + "\n");
            context.Say("Save this connection string in a token file, or put it into KVCTL_ENDPOINTS. It contains the secret, and is shown only once.");
        }
    }
}
