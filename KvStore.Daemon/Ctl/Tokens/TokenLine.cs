using System.Security.Cryptography;
using System.Text;
using KvStore.Daemon.Config;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Daemon.Input;
using KvStore.Daemon.Reporting;
using KvStore.Protocol.Client;
using KvStore.Protocol.Links;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Tokens;

/// <summary>Issues a connection string. The secret is made here, and the cluster receives only its hash.</summary>
internal static class TokenLine
{
    public static byte[] DrawSecret() => RandomNumberGenerator.GetBytes(AccessToken.SecretBytes);

    /// <summary>Derives the secret of a token from a file. One file serves any number of tokens, and none of them reveals it.</summary>
    /// <exception cref="UsageException">The file cannot be used.</exception>
    public static byte[] SecretOf(string token, string path)
    {
        try
        {
            return HMACSHA256.HashData(SecretFile.Read(path), Encoding.UTF8.GetBytes($"kvd token {token}"))[..AccessToken.SecretBytes];
        }
        catch (ConfigException problem)
        {
            throw new UsageException(problem.Message);
        }
    }

    /// <summary>Stores a token that has the hash of the secret, and returns its connection string.</summary>
    /// <param name="before">See <see cref="ChangeRequest.Admit"/>.</param>
    /// <exception cref="KvException">The cluster refused the token.</exception>
    public static async Task<string> IssueAsync(CtlContext context, KvClient client, AccessToken token, byte[] secret, ReadOnlyMemory<byte> before = default)
    {
        // The topology is fetched first: once the cluster has the token, nothing may prevent printing, because only this process knows the secret.
        var topology = await client.Admin.TopologyAsync(cancellation: context.Interrupted);
        await client.Admin.ChangeAsync(new ChangeRequest.Admit(token, before), cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.Tokens.Any(other => other.Has(AccessToken.HashOf(secret))), context.Interrupted);
        return Of(client, topology, token.Name, secret);
    }

    /// <summary>Returns the cluster time at which a lifetime ends that begins now.</summary>
    /// <exception cref="KvException">The node does not know that time.</exception>
    public static ulong EndOf(TimeSpan lifetime, ulong nowMs) => nowMs != 0
        ? nowMs + (ulong)lifetime.TotalMilliseconds
        : throw new KvException(KvError.Unavailable, "the node does not know the cluster time yet", Outcome.NotApplied) { Advice = "try again in a moment" };

    public static string Of(KvClient client, TopologyReply topology, string token, byte[] secret) =>
        new ConnectionString(token, [.. topology.Members.Select(member => member.Address)], new Credentials(client.Credentials!.Cluster, secret)).Reveal();

    /// <summary>Prints a connection string whose secret was drawn, and so cannot be shown again.</summary>
    public static void PrintOnce(CtlContext context, DocumentWriter document, string line)
    {
        context.Print(document, line + "\n");
        if (!context.Settings.Json)
            context.Say("Save this connection string in a token file, or put it into KVCTL_ENDPOINTS. It contains the secret, and is shown only once.");
    }
}
