using System.CommandLine;
using KvStore.Daemon.Ctl.Cluster.Documents;
using KvStore.Daemon.Ctl.Framework.Arguments;
using KvStore.Daemon.Ctl.Shared.Queries;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;

namespace KvStore.Daemon.Ctl.Cluster;

/// <summary>`cluster rotate-key`: replaces a cluster key that may have leaked, for example with the disk of a former member.</summary>
internal sealed class ClusterRotateKeyCommand : AdminCommand
{
    private readonly Option<bool> _finish = Symbols.Flag("--finish", "retire the old key, once all clients have new connection strings");
    private readonly Option<bool> _force =
        Symbols.Flag("--force", "with --finish: proceed even if clients still use old connection strings; tokens that were not rotated are revoked");

    public ClusterRotateKeyCommand() : base("rotate-key", "rotate the cluster's TLS key", "sudo kvctl cluster rotate-key") =>
        AddOptions(_finish, _force);

    public override string Details =>
        "First, this command creates a new key, and the old one stays valid. Then 'kvctl token rotate' issues a new "
        + "connection string for each token. Finally, --finish retires the old key.";

    public override bool IsForOwnNode(ParseResult parse) => true;

    public override async Task<int> RunAsync(ParseResult parse, CtlContext context)
    {
        var request = new ChangeKeyRequest(parse.GetValue(_finish));
        await using var client = await context.ConnectAsync();
        var survey = await TokenSurvey.AskAsync(client, context.Interrupted);
        if (request.EndsOlder && survey.Known.IsChangingKey && !parse.GetValue(_force)) RequireRotatedTokens(survey);
        await client.Admin.ChangeKeyAsync(request, cancellation: context.Interrupted);
        await TokenSurvey.SpreadAsync(client, known => known.IsChangingKey != request.EndsOlder, context.Interrupted);
        context.Print(
            KeyRotationDocument.Json(isChanging: !request.EndsOlder),
            request.EndsOlder ? "The old key is retired. Earlier invitations and connection strings are no longer valid.\n" : Next(survey.Known));
        return ExitCode.Done;
    }

    /// <summary>Checks that every token was rotated, because the others become invalid with the old key.</summary>
    private static void RequireRotatedTokens(TokenSurvey survey)
    {
        survey.RequireNoOutdated(survey.Known.Tokens);
        var without = survey.Known.Tokens.Where(token => token.Name != AccessToken.Anybody && !token.IsBeingReplaced).Select(token => token.Name).ToList();
        if (without.Count > 0)
            throw new KvException(KvError.ConditionFailed, $"no new connection string was issued for {string.Join(", ", without)}", Outcome.NotApplied)
            {
                Advice = $"'sudo kvctl token rotate {without[0]}' issues one. To revoke these tokens instead, add --force",
            };
    }

    private static string Next(TokensReply known)
    {
        var clients = known.Tokens.Where(token => token.Name != AccessToken.Anybody).Select(token => $"  sudo kvctl token rotate {token.Name}\n").ToList();
        var rotation = clients.Count > 0 ? $"Give each client a new connection string:\n{string.Concat(clients)}" : "";
        return $"The cluster has a new key, and the old one is still valid.\n{rotation}"
            + "If clients of the HTTP API verify by the cluster's CA, give them the new file:\n  sudo kvctl cluster ca\n"
            + "If you use cluster.secret_file, or keep the secret with your backups, replace it:\n  sudo kvctl cluster secret\n"
            + "Then retire the old key:\n  sudo kvctl cluster rotate-key --finish\n";
    }
}
